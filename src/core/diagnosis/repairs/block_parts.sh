# shellcheck shell=sh disable=SC2154,SC2317
# The parts of the printed blocks of commands; `shell_block.rs` puts them together, without the comments. A block sets the variables that
# they use. They need only what kubeadm's packages and a base system have, which excludes crictl, etcdctl and jq.
#
# No function has a name that people use for an alias. Its definition would be a syntax error, after which bash runs the other lines alone.
#
# A check passes only on what a command has reported, and never because a command has failed: it may be missing, or refuse a flag. So
# no check begins with `!`. tests/docs/broken_probes.rs breaks each command of each block.

## begin
set -e
give_up() { echo "stopped: $*" >&2; exit 1; }
lacks() { [ "$(grep -c "$@")" = 0 ]; }

## check-root
# For other users, a file in a closed directory seems not to exist.
[ "$(id -u)" = 0 ] || give_up 'run this as root'

## check-no-kubeadm
# A process may end while it is read.
programs=$(cat /proc/[0-9]*/comm 2>/dev/null) || [ -n "$programs" ] || give_up 'the processes cannot be listed'
echo "$programs" | lacks -x kubeadm || give_up 'kubeadm still runs'

## check-not-admitted
# A kubelet that joins only gets this certificate from a working cluster.
[ ! -e /var/lib/kubelet/pki/kubelet-client-current.pem ] || give_up 'the cluster has admitted this node meanwhile'

## ask-for-nodes
has_replied=yes
nodes=$(kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 10s get nodes 2>&1) || has_replied=no

## check-not-started
# After an init, the kubelet has its certificate even without a cluster. kubeadm only points to that file at the end, and only pods from
# an API server have a UUID. Behind a load balancer without a backend, kubectl retries until its timeout.
[ "$has_replied" = no ] || give_up 'the cluster has started meanwhile'
[ ! -e /etc/kubernetes/kubelet.conf ] || lacks kubelet-client-current /etc/kubernetes/kubelet.conf || give_up 'the cluster has started, and cannot be asked'
echo /var/lib/kubelet/pods/* | lacks 'pods/[^ ]*-' || give_up 'the cluster has run pods, and cannot be asked'
[ ! -e /etc/kubernetes/admin.conf ] || echo "$nodes" | grep -Eq 'was refused|Unable to connect to the server|Error from server|error from a previous attempt' || give_up "kubectl does not work: $nodes"

## check-no-ready-node
echo "$nodes" | lacks -w Ready || give_up 'this cluster has a Ready Node'

## check-own-node-not-ready
# A worker has only the second file, and on a control-plane node that one may lead to its own, broken API server.
get_node() { kubectl --kubeconfig "/etc/kubernetes/$1.conf" --request-timeout 10s get node "$node" --ignore-not-found; }
status=$(get_node admin 2>/dev/null || get_node kubelet) || give_up 'the API server does not respond'
echo "$status" | lacks -w Ready || give_up "$node is a Ready Node"

## check-node-not-ready
status=$(kubectl --kubeconfig /etc/kubernetes/admin.conf get node "$node" --ignore-not-found)
echo "$status" | lacks -w Ready || give_up "$node has become Ready meanwhile"

## check-first-member
[ ! -e /etc/kubernetes/manifests/etcd.yaml ] || lacks initial-cluster-state=existing /etc/kubernetes/manifests/etcd.yaml || give_up 'this node has joined the etcd of other nodes'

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
# Other output would seem to lack any member.
members=$(ask_etcd member list | grep 'started, ') || give_up "etcd's member list cannot be read"

## read-members-of-peer
# For a node that may reach no API server. Under AppArmor, curl may only read files in home and temporary directories.
keys=$(mktemp -d /root/etcd-client-XXXX)
trap 'rm -r "$keys"' EXIT
cp "$pki/etcd/ca.crt" "$pki/etcd/healthcheck-client.crt" "$pki/etcd/healthcheck-client.key" "$keys"
members=$(curl -fsS -m 10 --noproxy '*' --cacert "$keys/ca.crt" --cert "$keys/healthcheck-client.crt" --key "$keys/healthcheck-client.key" -d '{}' "$peer/v3/cluster/member/list" | grep peerURLs) || give_up "etcd's member list cannot be read"

## check-address-unlisted
echo "$members" | lacks -F "//$address:" || give_up "etcd has a member at $address"

## check-learner
echo "$members" | grep "^$id, .*true$" || give_up "etcd has no learner $id; it was promoted or removed"

## check-voter
echo "$members" | grep "^$id, .*false$" || give_up "etcd has no voter $id"

## check-unstarted
echo "$members" | grep -q "^$id, unstarted" || give_up "$id has started meanwhile"

## check-silent
# One call asks all members, so the responses of the others prove that it works. A member that has never started has no URL to ask.
url=$(echo "$members" | awk -F ', ' -v id="$id" '$1 "" == id {sub(/,.*/, "", $5); print $5}')
status=$(ask_etcd endpoint status --cluster 2>&1) || true
echo "$status" | grep -q '^http[^ ]*, [0-9a-f]*, ' || give_up "no member reports its status: $status"
echo "$status" | lacks ", $id, " || give_up "$id responds"
echo "$status" | lacks 'handshake failed' || give_up 'a member responds with a wrong certificate'
[ -z "$url" ] || echo "$status" | grep -F "Failed to get the status of endpoint $url " || give_up "$url is not known to be silent"

## check-quorum
others=$(echo "$members" | grep -v "^$id," | grep 'false$') || give_up 'etcd has no other voter'
healthy_urls=$(ask_etcd endpoint health --cluster 2>&1 | grep -o '^http[^ ]* is healthy' | cut -d ' ' -f 1)
# An empty pattern would match all rows.
healthy_count=$(echo "$others" | grep -cF "${healthy_urls:-none}") || true
[ $((2 * healthy_count)) -gt "$(echo "$others" | wc -l)" ] || give_up 'too few of the other voters are healthy'

## drain-node
# The pods of a Node that is not Ready would never end.
status=$(kubectl get node "$node" --ignore-not-found)
case $status in *' Ready'*) kubectl drain "$node" --ignore-daemonsets --timeout 5m || give_up "drain $node yourself, or uncordon it" ;; esac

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
pkill -f "^etcd .*$pki/etcd/" || [ $? = 1 ]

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
