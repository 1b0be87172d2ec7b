# shellcheck shell=sh
# Compares the certificates that servers present with the files.
# `$1`: the node's address; `$2`: the certificates' directory; `$3`: the API server's port.
address=$1
cd "$2" || exit

served_at() { # HOST PORT
  curl -gsk -m 5 --noproxy '*' --cert etcd/peer.crt --key etcd/peer.key -o /dev/null -w '%{certs}' "https://$1:$2/" | sed -n '/BEGIN/,/END/p;/END/q'
}

ports="$3 apiserver"
[ ! -e /etc/kubernetes/manifests/etcd.yaml ] || ports="$ports 2379 etcd/server 2380 etcd/peer"
# shellcheck disable=SC2086 # pairs of a port and a file
set -- $ports
while [ $# -gt 0 ]; do
  # While calls are recorded, joinder's proxy answers for etcd at all addresses but loopback. Peers are not served there.
  served=$(served_at localhost "$1")
  [ -n "$served" ] || served=$(served_at "$address" "$1")
  if [ -z "$served" ]; then echo "port $1 does not answer"; exit 1; fi
  if [ "$served" != "$(cat "$2.crt")" ]; then echo "port $1 presents another certificate than the file $2.crt"; exit 1; fi
  shift 2
done
