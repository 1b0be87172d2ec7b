# shellcheck shell=sh disable=SC2154
# The parts of the printed blocks of commands; `shell_block.rs` puts them together, without the comments. A block sets the variables that
# they use. They need only what kubeadm's packages and a base system have, which excludes crictl, etcdctl and jq.

## begin
set -e
stop() { echo "stopped: $*" >&2; exit 1; }

## check-no-kubeadm
! grep -qsx kubeadm /proc/[0-9]*/comm || stop 'kubeadm still runs'

## check-not-admitted
# The kubelet only gets this certificate from a working cluster.
[ ! -e /var/lib/kubelet/pki/kubelet-client-current.pem ] || stop 'the kubelet has been admitted meanwhile; ask joinder again'

## check-own-node-not-ready
! kubectl --kubeconfig /etc/kubernetes/kubelet.conf --request-timeout 10s get node "$node" 2>/dev/null | grep -w Ready || stop "$node is a Ready Node"

## check-node-not-ready
! kubectl --kubeconfig /etc/kubernetes/admin.conf get node "$node" --ignore-not-found | grep -w Ready || stop "$node has become Ready; ask joinder again"

## check-no-ready-node
! kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 10s get nodes 2>/dev/null | grep -w Ready || stop 'this cluster has a Ready Node'

## check-own-address
# With a wrong address, any member would seem to be gone.
grep -qF "peer-urls=https://$address:" /etc/kubernetes/manifests/etcd.yaml || stop "$address is not the address in etcd's manifest"

## check-no-etcd-manifest
[ ! -e /etc/kubernetes/manifests/etcd.yaml ] || stop 'this node has a manifest of etcd; ask joinder again'

## define-etcdctl
etcdctl() { kubectl -n kube-system exec "$pod" -- etcdctl --cacert "$pki/etcd/ca.crt" --cert "$pki/etcd/server.crt" --key "$pki/etcd/server.key" "$@"; }

## read-members
members=$(etcdctl member list) || stop "etcd's member list cannot be read"

## check-quorum
# It counts the rows of the other voters that have a healthy URL. An empty pattern would match all of them.
others=$(echo "$members" | grep -v "^$id," | grep 'false$') || stop 'etcd has no other voter'
healthy=$(etcdctl endpoint health --cluster 2>&1 | grep -o '^http[^ ]* is healthy' | cut -d ' ' -f 1)
[ $((2 * $(echo "$others" | grep -cF "${healthy:-none}"))) -gt "$(echo "$others" | wc -l)" ] || stop 'too few of the other voters are healthy'

## check-learner
echo "$members" | grep "^$id, .*true$" || stop "etcd has no learner $id; it may have been promoted"

## check-unstarted
echo "$members" | grep -q "^$id, unstarted" || stop "$id has started meanwhile"

## check-voter
echo "$members" | grep "^$id, .*false$" || stop "etcd has no voter $id"

## check-unhealthy
! echo "$members" | grep "^$id," | grep -qF "${healthy:-none}" || stop "$id is healthy"

## check-member-gone
# It asks another member directly, because this node may reach no API server.
members=$(curl -fsS -m 10 --noproxy '*' --cacert "$pki/etcd/ca.crt" --cert "$pki/etcd/healthcheck-client.crt" --key "$pki/etcd/healthcheck-client.key" -d '{}' "$peer/v3/cluster/member/list") || stop "etcd's member list cannot be read"
! echo "$members" | grep -qF "//$address:" || stop 'etcd still has the member of this node'

## delete-node
# The pods of a Node that is not Ready would never end.
status=$(kubectl get node "$node" --ignore-not-found)
if echo "$status" | grep -qw Ready; then kubectl drain "$node" --ignore-daemonsets --timeout 5m; fi
kubectl delete node "$node" --ignore-not-found

## keep-keys
kept=$(mktemp -d /root/before-reset-XXXX)
cp -a /etc/kubernetes "$kept/"

## find-data-dir
data=$(awk '$1 == "path:" {path = $2} /name: etcd-data$/ {found = path} END {print found}' /etc/kubernetes/manifests/etcd.yaml)
[ -n "$data" ] || stop "etcd's manifest has no data directory"

## stop-etcd
systemctl stop kubelet
pkill -f "^etcd .*$pki/etcd/" || true

## check-etcd-stopped
# etcd locks its database for as long as it runs.
[ ! -e "$data/member/snap/db" ] || flock -w 60 "$data/member/snap/db" true || stop "an etcd still uses $data"

## keep-data
# With its manifest and without its data, the first node's etcd would start an empty cluster.
rm /etc/kubernetes/manifests/etcd.yaml
[ ! -e "$data/member" ] || mv "$data/member" "$kept/"

## name-copy
echo "the copy is in $kept, and holds secrets"
