# shellcheck shell=sh disable=SC2154,SC2317
# The parts of the printed blocks of commands; `shell_block.rs` puts them together, without the comments. A block sets the variables that
# they use. They need only what kubeadm's packages and a base system have, which excludes crictl, etcdctl and jq.
#
# No function has a name that people use for an alias. Its definition would be a syntax error, after which bash runs the other lines alone.

## begin
set -e
give_up() { echo "stopped: $*" >&2; exit 1; }

## check-no-kubeadm
! grep -qsx kubeadm /proc/[0-9]*/comm || give_up 'kubeadm still runs'

## check-not-admitted
# A kubelet that joins only gets this certificate from a working cluster.
[ ! -e /var/lib/kubelet/pki/kubelet-client-current.pem ] || give_up 'the cluster has admitted this node meanwhile'

## define-has-started
# After an init, the kubelet has its certificate even without a cluster. kubeadm only points to that file at the end, and only pods from
# an API server have a UUID.
# shellcheck disable=SC2010
has_started() {
  grep -qs kubelet-client-current /etc/kubernetes/kubelet.conf || ls /var/lib/kubelet/pods 2>/dev/null | grep -q -e - ||
    kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 10s get nodes >/dev/null 2>&1
}

## check-not-started
! has_started || give_up 'the cluster has started meanwhile'

## check-own-node-not-ready
# A worker has only the second file, and on a control-plane node that one may lead to its own, broken API server.
status=$(for user in admin kubelet; do kubectl --kubeconfig "/etc/kubernetes/$user.conf" --request-timeout 10s get node "$node" 2>&1 || true; done)
echo "$status" | grep -Eqw 'NotFound|NotReady' || give_up "$node is a Ready Node, or the API server does not respond"

## check-node-not-ready
status=$(kubectl --kubeconfig /etc/kubernetes/admin.conf get node "$node" --ignore-not-found)
! echo "$status" | grep -w Ready || give_up "$node has become Ready meanwhile"

## check-no-ready-node
status=$(kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 10s get nodes) || give_up 'this node has worked, and its cluster cannot be asked'
! echo "$status" | grep -w Ready || give_up 'this cluster has a Ready Node'

## check-first-member
! grep -qs initial-cluster-state=existing /etc/kubernetes/manifests/etcd.yaml || give_up 'this node has joined the etcd of other nodes'

## check-own-address
# With a wrong address, any member would seem to be gone.
grep -qF "peer-urls=https://$address:" /etc/kubernetes/manifests/etcd.yaml || give_up "$address is not the address in etcd's manifest"

## check-no-etcd-manifest
[ ! -e /etc/kubernetes/manifests/etcd.yaml ] || give_up "etcd's manifest has appeared meanwhile"

## use-etcdctl-of-pod
ask_etcd() { kubectl -n kube-system exec "$pod" -- etcdctl --cacert "$pki/etcd/ca.crt" --cert "$pki/etcd/server.crt" --key "$pki/etcd/server.key" "$@"; }

## use-etcdctl-of-reader
ask_etcd() { etcdctl "$@"; }

## read-members
members=$(ask_etcd member list) || give_up "etcd's member list cannot be read"

## read-members-of-peer
# For a node that may reach no API server.
members=$(curl -fsS -m 10 --noproxy '*' --cacert "$pki/etcd/ca.crt" --cert "$pki/etcd/healthcheck-client.crt" --key "$pki/etcd/healthcheck-client.key" -d '{}' "$peer/v3/cluster/member/list") || give_up "etcd's member list cannot be read"

## check-address-unlisted
! echo "$members" | grep -qF "//$address:" || give_up "etcd has a member at $address"

## check-learner
echo "$members" | grep "^$id, .*true$" || give_up "etcd has no learner $id; it was promoted or removed"

## check-voter
echo "$members" | grep "^$id, .*false$" || give_up "etcd has no voter $id"

## check-unstarted
echo "$members" | grep -q "^$id, unstarted" || give_up "$id has started meanwhile"

## check-silent
url=$(echo "$members" | grep "^$id," | awk -F ', ' '{print $5}')
[ -z "$url" ] || ! ask_etcd --endpoints "$url" endpoint status 2>/dev/null || give_up "$id responds"

## check-quorum
others=$(echo "$members" | grep -v "^$id," | grep 'false$') || give_up 'etcd has no other voter'
healthy_urls=$(ask_etcd endpoint health --cluster 2>&1 | grep -o '^http[^ ]* is healthy' | cut -d ' ' -f 1)
# An empty pattern would match all rows.
healthy_count=$(echo "$others" | grep -cF "${healthy_urls:-none}") || true
[ $((2 * healthy_count)) -gt "$(echo "$others" | wc -l)" ] || give_up 'too few of the other voters are healthy'

## drain-node
# The pods of a Node that is not Ready would never end.
status=$(kubectl get node "$node" --ignore-not-found)
! echo "$status" | grep -qw Ready || kubectl drain "$node" --ignore-daemonsets --timeout 5m || give_up "drain $node yourself, or uncordon it"

## delete-node
kubectl delete node "$node" --ignore-not-found

## keep-keys
# With `/.`, a directory is copied even if its name is a link.
kept=$(mktemp -d /root/before-reset-XXXX)
cp -a /etc/kubernetes/. "$kept/kubernetes"
[ ! -e "$pki" ] || cp -a "$pki/." "$kept/pki"

## find-data-dir
data=$(awk '$1 == "path:" {path = $2} /name: etcd-data$/ {found = path} END {print found}' /etc/kubernetes/manifests/etcd.yaml)
[ -n "$data" ] || give_up "etcd's manifest has no data directory"

## stop-etcd
systemctl stop kubelet
pkill -f "^etcd .*$pki/etcd/" || true

## check-has-data
[ -e "$data/member" ] || give_up "$data has no data of etcd"

## check-etcd-stopped
# etcd locks its database for as long as it runs.
[ ! -e "$data/member/snap/db" ] || flock -w 60 "$data/member/snap/db" true || give_up "an etcd still uses $data"

## keep-data
# With its manifest and without its data, the first node's etcd would start an empty cluster.
rm -f /etc/kubernetes/manifests/etcd.yaml
[ ! -e "$data/member" ] || mv "$data/member" "$kept/"

## name-copy
echo "the copy is in $kept, and holds secrets"
