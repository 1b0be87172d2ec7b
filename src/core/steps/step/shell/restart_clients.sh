# shellcheck shell=sh
# Restarts what remembers the state from before, if the node has joined.
[ -e /etc/kubernetes/kubelet.conf ] || exit 0
ids=$(crictl ps --name '^(kube-(controller-manager|scheduler|proxy)|coredns)$' -q)
# shellcheck disable=SC2086 # one argument for each id
[ -z "$ids" ] || crictl --timeout 1m stop --timeout 10 $ids >/dev/null
systemctl restart kubelet
