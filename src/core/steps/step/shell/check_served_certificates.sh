# shellcheck shell=sh
# Compares the certificates that servers present with the files.
# `$1`: the node's address; `$2`: the certificates' directory; `$3`: the API server's port.
address=$1
cd "$2" || exit

# Not with curl, which a host's AppArmor profile may keep from reading the key.
connect() { # HOST PORT
  # etcd would log a client without a certificate. A node with an external etcd has none.
  # shellcheck disable=SC2086 # a list of flags
  timeout 5 openssl s_client -connect "$1:$2" $identity </dev/null 2>&1
}

identity=
[ ! -e etcd/peer.key ] || identity='-cert etcd/peer.crt -key etcd/peer.key'

ports="$3 apiserver"
[ ! -e /etc/kubernetes/manifests/etcd.yaml ] || ports="$ports 2379 etcd/server 2380 etcd/peer"
# shellcheck disable=SC2086 # pairs of a port and a file
set -- $ports
while [ $# -gt 0 ]; do
  # While calls are recorded, joinder's proxy answers for etcd at all addresses but loopback. Peers are not served there.
  output=$(connect localhost "$1")
  case $output in *BEGIN*) ;; *) output=$(connect "$address" "$1") ;; esac
  served=$(echo "$output" | sed -n '/BEGIN/,/END/p;/END/q')
  if [ -z "$served" ]; then echo "port $1 does not answer: $(echo "${output:-timeout}" | head -n 1)"; exit 1; fi
  if [ "$served" != "$(cat "$2.crt")" ]; then echo "port $1 presents another certificate than the file $2.crt"; exit 1; fi
  shift 2
done
