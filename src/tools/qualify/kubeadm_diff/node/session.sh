# shellcheck shell=bash
# The shell in which the scenarios of one container run. It has its own network namespace, so kubeadm reaches nothing outside.
# shellcheck source-path=SCRIPTDIR

export LC_ALL=C
# Under a host's AppArmor profile, curl may only use files in /tmp and home directories, even as its standard input and output.
export WORK=/tmp/compare
export RECORD=$WORK/record
export CONFIG=/tmp/kubeadm.yaml
# What is restored before each scenario, and recorded before and after kubeadm. Scenarios keep their own files in /srv.
WATCHED='etc/kubernetes var/lib/kubelet var/lib/etcd srv'
PATH=/compare/bin:$PATH
# Without it, a kubeadm that was built with -cover prints a warning.
export GOCOVERDIR=/run/coverage
[ -d "$GOCOVERDIR" ] || mkdir -m 777 "$GOCOVERDIR"
export CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=1
# shellcheck source=servers.sh
. /compare/servers.sh
# shellcheck source=setup.sh
. /compare/setup.sh
# shellcheck source=foreign.sh
. /compare/foreign.sh

# start_session KUBERNETES ETCD: the versions in the image.
start_session() {
  mkdir -p /compare/bin "$WORK"/{states,servers} "$RECORD"
  touch "$WORK/audit.log"
  unset {http,https,no}_proxy {HTTP,HTTPS,NO}_PROXY KUBECONFIG
  remove_prerelease_stamp "${1%%[-+]*}" || return
  export MINOR VERSION PREVIOUS
  VERSION=$(kubeadm version -o short | grep -oE '^v[0-9]+\.[0-9]+\.[0-9]+') || return
  MINOR=$(cut -d. -f2 <<<"$VERSION")
  PREVIOUS=v1.$((MINOR - 1)).99

  create_network || return
  install /compare/stand_in.sh /compare/bin/systemctl
  install /compare/stand_in.sh /compare/bin/kubelet
  mount_servers "$1" "$2" || return
  start_containerd || return
  become_node first
  write_patches
  save_state empty
}

# make stamps a branch as a pre-release, such as v1.36.3-5+0123456789abcd, and kubeadm's rules for versions then refuse what they allow
# for the release $1. So this container's copy gets the stamp of that release, filled up with build metadata, which no rule reads.
remove_prerelease_stamp() {
  local stamp neutral=$1+0
  stamp=$(kubeadm version -o short) || return
  [[ ${stamp%%+*} = *-* && ${#stamp} -ge ${#neutral} ]] || return 0
  while ((${#neutral} < ${#stamp})); do neutral+=0; done
  OLD=$stamp NEW=$neutral perl -0777 -pi -e 's/\Q$ENV{OLD}\E/$ENV{NEW}/g' "$(command -v kubeadm)" || return

  [ "$(kubeadm version -o short)" = "$neutral" ] && return
  echo "cannot replace the pre-release stamp $stamp in kubeadm; is it a wrapper, or compressed? Name the binary itself" >&2
  return 1
}

create_network() {
  echo 'nameserver 127.0.0.1' >/etc/resolv.conf
  printf '%s\n' '127.0.0.1 localhost' '192.0.2.10 first api.example.test' '192.0.2.11 second' >/etc/hosts
  ip -batch - <<'END' || return
link set lo up
link add eth0 type veth peer name peer0
address add 192.0.2.10/24 dev eth0
address add 192.0.2.11/24 dev eth0
link set eth0 up
link set peer0 up
route add default via 192.0.2.1
END
  echo 1 >/proc/sys/net/ipv4/ip_forward
}

# Writes the watched directories as a tar archive to the file $1.
archive_files() {
  # shellcheck disable=SC2086 # a list of paths
  tar -C / --ignore-failed-read --numeric-owner --hard-dereference -cf "$1" $WATCHED 2>/dev/null
}

save_state() {
  archive_files "$WORK/states/$1.tar"
  uname -n >"$WORK/states/$1.hostname"
  if has_api_server; then
    sign_cluster_info
    read_objects >"$WORK/states/$1.json"
  fi
}

restore_state() {
  remove_files
  tar -C / -xpf "$WORK/states/$1.tar"
  hostname "$(<"$WORK/states/$1.hostname")"
  [ -e "$WORK/states/$1.json" ] || return 0

  if [[ -s $WORK/audit.log || $1 != "${restored_state-}" ]]; then
    restore_objects "$WORK/states/$1.json" || return
  fi
  restored_state=$1
  : >"$WORK/audit.log"
}

# run_scenario STATE: calls the function `scenario`, and prints the size of its record, then the record as a tar archive.
run_scenario() {
  rm -f "$RECORD"/*
  : >"$WORK/undo"
  {
    restore_state "$1" && (cd /srv && read_cluster_variables && scenario)
    # shellcheck disable=SC1091 # written by `undo`
    . "$WORK/undo"
  } </dev/null >"$RECORD/setup" 2>&1
  tar -C "$RECORD" -cf "$WORK/record.tar" .
  reply_with "$WORK/record.tar"
}

reply_with() {
  stat -c %s "$1" && cat "$1"
}

reply_with_coverage() {
  tar -C "$GOCOVERDIR" -cf /tmp/reply .
  reply_with /tmp/reply
}

# reply_to COMMAND...: prints the size of the reply, then the command's output, and its exit code in the last line.
reply_to() {
  "$@" </dev/null >/tmp/reply 2>&1
  printf '\n%s' "$?" >>/tmp/reply
  reply_with /tmp/reply
}

# record_kubeadm IDLE_SECONDS ARGUMENT...
record_kubeadm() {
  local earlier_requests
  mapfile earlier_requests <"$WORK/audit.log"
  archive_files "$RECORD/before"
  : >"$RECORD/services"
  {
    [[ $* != *"$CONFIG"* ]] || printf '$ cat %s\n%s\n' "$CONFIG" "$(<"$CONFIG")"
    echo "\$ kubeadm ${*:2}"
  } >"$RECORD/input"

  # The pipe ends with kubeadm. In so short a process, Go's garbage collector and further threads only cost time.
  {
    GOMAXPROCS=1 GOGC=off GOMEMLIMIT=512MiB ${AS_USER-} kubeadm "${@:2}" <<<"${ANSWER-}" >"$RECORD/stdout" 2>"$RECORD/stderr" &
    echo "$!"
    wait "$!"
    echo "$?"
  } | wait_for_kubeadm "$1" >"$RECORD/exit"

  archive_files "$RECORD/after"
  [ ! -s "$WORK/audit.log" ] || tail -n "+$((${#earlier_requests[@]} + 1))" "$WORK/audit.log" >"$RECORD/requests"
}

# Reads kubeadm's process ID and then its exit code, and prints the latter. It prints `waits` and ends kubeadm if that has printed
# nothing for $1 seconds. Time in which any process wants a CPU does not count, so a busy machine gives the same result.
wait_for_kubeadm() {
  local pid code lines line_count=0 idle_ticks=0 deadline=$((SECONDS + 300))
  read -r pid
  until read -r -t 0.25 -N 1 code || [ -n "$code" ]; do
    mapfile lines <"$RECORD/stdout"
    [ "${#lines[@]}" = "$line_count" ] || idle_ticks=0
    line_count=${#lines[@]}
    is_busy "/proc/$pid"/task/*/stat || is_busy /proc/[0-9]*/task/*/stat || idle_ticks=$((idle_ticks + 1))

    if ((idle_ticks >= $1 * 4 || SECONDS > deadline)) && kill -KILL "$pid"; then
      if ((SECONDS > deadline)); then echo timeout; else echo waits; fi
      read -r
      return
    fi
  done
  read -r
  echo "$code$REPLY"
}

# is_busy STAT_FILE...
is_busy() {
  local file pid state
  for file; do
    read -r pid _ state _ 2>/dev/null <"$file" || continue
    [[ $state != [RD] || $pid = "$BASHPID" ]] || return 0
  done
  return 1
}
