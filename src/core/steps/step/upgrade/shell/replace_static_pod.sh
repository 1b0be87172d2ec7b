# shellcheck shell=sh
# Lets the kubelet start the new version of a static pod at once. At no point is the kubelet left stopped.
# `$1`: the pod's container; `$2`: the ID of the old one.
set -eu
systemctl is-active --quiet kubelet

if [ "$1" != etcd ]; then
  crictl stop --timeout 1 "$2" || true
  exec systemctl try-restart kubelet
fi

# Without its etcd, the node's API server lets requests hang. If it is unreachable instead, the kubelet goes on without the mirror pod.
port=$(sed -n 's/.*--secure-port=\([0-9]*\).*/\1/p' /etc/kubernetes/manifests/kube-apiserver.yaml | tail -n 1)
nft -f - <<RULES
table inet joinder_fast {
  set ports { type inet_service; flags timeout; }
  chain output { type filter hook output priority 0; oif lo tcp dport @ports reject with tcp reset; }
}
RULES
trap 'nft delete table inet joinder_fast' EXIT

# The entry expires by itself if this script is killed.
renew_block() { nft "flush set inet joinder_fast ports; add element inet joinder_fast ports { ${port:-6443} timeout 20s }"; }

renew_block
# etcd keeps its time to hand over the leadership.
crictl stop --timeout 30 "$2" || true
renew_block
systemctl try-restart kubelet

# On a busy machine the kubelet starts slowly, and would hang after all if the block ended first.
deadline=$(($(date +%s) + 60))
while [ -z "$(crictl ps --quiet --name '^etcd$')" ] && [ "$(date +%s)" -lt "$deadline" ]; do
  renew_block
  sleep 0.2
done
