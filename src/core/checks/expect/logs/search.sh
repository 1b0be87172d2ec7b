# shellcheck shell=bash
# Searches one component's log in a node. Exit codes: 0 found, 10 not found, 11 the component has never run. With any other
# code the log is missing or incomplete, and the last line of output says why.
component=$1
text=$2
from=$3        # the start of the task, in the format of containerd's timestamps
from_second=$4 # the same in seconds since 1970
was_running=$5 # `true` if the component ran at that time, so that its log must begin earlier
ignored=$6     # lines with this text do not count; may be empty
root=$7        # where the node's /var is

unread() {
  echo "$1"
  exit 12
}

# Ends the script if the text is in the output of this command, or if a part of the search has failed.
search() {
  "$@" | grep --quiet --fixed-strings -e "$text"
  local status=("${PIPESTATUS[@]}")
  [ "${status[1]}" != 0 ] || exit 0
  [ "${status[*]}" = "0 1" ] || unread "the log cannot be read: $1 and grep ended with ${status[*]}"
}

search_journal() {
  search journalctl --unit=kubelet --since="@$from_second" --output=cat --quiet

  # without the lines that systemd writes about the unit
  local oldest started
  oldest=$(journalctl _SYSTEMD_UNIT=kubelet.service --output=short-unix --quiet | head -n 1)
  if [ -z "$oldest" ]; then
    started=$(systemctl show kubelet --property=ExecMainStartTimestampMonotonic --value) || unread "systemd does not answer"
    [ "$started" != 0 ] || [ "$was_running" = true ] || [ -e "$root/lib/kubelet/pki" ] || exit 11
    unread "the journal is empty, although the kubelet has run"
  fi

  [ "$was_running" != true ] || [ "${oldest%%.*}" -le "$from_second" ] || unread "the journal has lost its older lines"
  systemctl is-active --quiet systemd-journald || unread "journald does not run"
}

# The kubelet rotates N.log to N.log.TIME, and compresses it later.
print_pod_logs() {
  local file
  for file in "${files[@]}"; do
    case $file in
    *.gz) gzip --decompress --stdout "$file" || return ;;
    *) cat "$file" || return ;;
    esac
  done
}

# shellcheck disable=SC2317 # `search` calls it
print_new_lines() (
  set -o pipefail
  print_pod_logs | awk -v from="$from" -v ignored="$ignored" '$1 >= from && (ignored == "" || !index($0, ignored))'
)

shopt -s nullglob extglob

search_pod_logs() {
  # Only the UID of a static pod has no dash.
  local pods=$root/log/pods/kube-system_$component
  files=("$pods"-*_+([!_-])/"$component"/*.log*)
  [ ${#files[@]} != 0 ] || unread "it has no such log"

  search print_new_lines

  local counts
  counts=$(print_pod_logs | awk -v from="$from" '$1 < from { older++ } END { print NR, older + 0 }')
  [ "${counts% *}" != 0 ] || unread "its log is empty"
  [ "${counts#* }" = 0 ] || return 0

  # No line is older than the task, so the log must be complete. The kubelet removes the logs of old containers, and keeps four rotated files.
  local first=("$pods"-*_+([!_-])/"$component"/0.log*) rotated=("$pods"-*_+([!_-])/"$component"/*.log.*)
  if [ "$was_running" = true ] || [ ${#first[@]} = 0 ] || [ ${#rotated[@]} -ge 4 ]; then
    unread "its log has lost its older lines"
  fi
}

if [ "$component" = kubelet ]; then search_journal; else search_pod_logs; fi
exit 10
