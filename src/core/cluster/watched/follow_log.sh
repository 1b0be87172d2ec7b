# shellcheck shell=bash
# Prints the lines of a component's log that contain one of some texts, until it is killed. Once it has found the log, it says so on
# standard error.
component=$1
texts=$2       # one on each line
from_second=$3 # since 1970; only for the journal, because the lines of a pod have their time

follow_journal() {
  until systemctl is-active --quiet systemd-journald 2>/dev/null; do sleep 1; done
  echo opened >&2
  journalctl --unit=kubelet --since="@$from_second" --output=cat --quiet --follow --no-tail
}

# Each container has its own file, which the kubelet rotates.
follow_pod_logs() {
  local file
  local -A is_followed
  shopt -s nullglob
  while true; do
    for file in /var/log/pods/kube-system_"$component"-*/"$component"/*.log; do
      # Only the UID of a static pod has no dash.
      [[ ${file%/*/*} =~ _[^_-]*$ ]] || continue
      [ -z "${is_followed[$file]:-}" ] || continue
      is_followed[$file]=yes
      echo opened >&2
      tail --lines=+1 --follow=name --retry "$file" 2>/dev/null &
    done
    sleep 1
  done
}

follow() {
  if [ "$component" = kubelet ]; then follow_journal; else follow_pod_logs; fi
}

# Not a pipeline, so that the script ends if grep does.
exec grep --line-buffered --text --fixed-strings -e "$texts" <(follow)
