# shellcheck shell=bash disable=SC2123,SC2317
# Precedes a block in `broken_probes.rs`. No command is on PATH, so bash passes each one to `command_not_found_handle`, which logs it
# in the file `calls`, and can break it. Only commands that read are real.

# Of the calls with the command line $BROKEN_CALL, the one with the number $BROKEN_OCCURRENCE fails.
command_not_found_handle() {
  local call=${*//$'\n'/ } occurrence=0 line
  echo "called $call" >>"$HOME/calls"
  if [ "$call" = "$BROKEN_CALL" ]; then
    while IFS= read -r line; do
      [ "$line" != "called $call" ] || occurrence=$((occurrence + 1))
    done <"$HOME/calls"
  fi
  if [ "$occurrence" = "$BROKEN_OCCURRENCE" ]; then
    echo "broken $call" >>"$HOME/calls"
    echo 'Error: unknown flag' >&2
    return 2
  fi

  simulate "$@" || return
  echo "succeeded $call" >>"$HOME/calls"
}

simulate() {
  case $* in
    'sed -i '*) ;;
    awk* | base64* | cat* | cmp* | cut* | grep* | ls* | sed* | tail* | tr* | wc*) "/usr/bin/$1" "${@:2}" ;;
    cp* | mv*) [ -n "${*: -1}" ] ;;
    crictl*) simulate_crictl "${@:2}" ;;
    'curl '*/member/list) echo '{"members":[{"peerURLs":["https://198.51.100.1:2380"]}]}' ;;
    'curl '*/metrics) [ "$API_SERVER" != refused ] || return 7; echo 'etcd_server_has_leader 0' ;;
    'date '*) echo 1 ;;
    etcdctl*) simulate_etcdctl "${@:2}" ;;
    'id -u') echo 0 ;;
    kubectl*) simulate_kubectl "${@:2}" ;;
    mktemp*/etcd-client-XXXX) echo copied-keys ;;
    mktemp*) echo "$HOME/kept" ;;
    'uname -n') echo "$HOST" ;;
    'xargs -r '*) local ids; read -r ids || return 0; "${@:3}" "$ids" ;;
    'curl '*/readyz | etcdutl* | flock* | kubeadm* | mkdir* | openssl* | pkill* | rm* | systemctl*) ;;
    *) echo "unknown $*" >>"$HOME/calls"; return 127 ;;
  esac
}

simulate_crictl() {
  case $* in
    info) ;;
    'ps '*' -q') echo c0ffee ;;
    'ps '*) echo 'c0ffee 5f1f5298c888d 2 days ago Running etcd 0 81a2f0c9d11e7 etcd-cp1' ;;
    'exec c0ffee etcdctl '*) command etcdctl "${@:4}" ;;
    *' stop '*c0ffee) ;;
    *) return 1 ;;
  esac
}

# Only the first two members respond.
simulate_etcdctl() {
  local url
  case $* in
    *'member list') echo "$MEMBERS" ;;
    *'endpoint health --cluster') printf 'https://198.51.100.%s:2379 is healthy: took = 1ms\n' 1 2; return 1 ;;
    *'endpoint status --cluster')
      printf 'https://198.51.100.%s:2379, %s, 3.6.8, 20 kB\n' 1 f1 2 f2
      for url in $SILENT_URLS; do echo "Failed to get the status of endpoint $url (context deadline exceeded)" >&2; done
      return 1
      ;;
    *'member remove '?* | *'snapshot save '*) ;;
    *) return 1 ;;
  esac
}

simulate_kubectl() {
  if [[ $API_SERVER = refused || $* = *kubelet.conf*'get node'* ]]; then
    echo 'The connection to the server 192.0.2.10:6443 was refused' >&2
    return 1
  fi

  case $* in
    *' -- etcdctl '*) command etcdctl "${@:7}" ;;
    *'get node'*) echo "$HOST $NODE_STATUS <none> 3d v1.36.3" ;;
    *'configmap kube-root-ca.crt'*) echo "$(<"$HOME/etc/kubernetes/pki/ca.crt")" ;;
    *'get deployment'*) printf '%s\n' 'kube-system Deployment coredns' 'default StatefulSet db OnDelete' ;;
  esac
}

# A wait that would go on for ever changes nothing.
sleep() { exit 1; }

PATH=$HOME/nothing
