#!/usr/bin/env bash
# A small installer for the step `install`: it initializes the first control-plane node, joins the others, and retries safely.
#
# install.sh               removes a failed node's etcd member before it resets the node
# install.sh plain-reset   only resets it, as many installers do. That can lose the quorum
set -euo pipefail

retry_style=${1:-safe}
read -ra control_planes <<<"$CLUSTER_CONTROL_PLANES"
read -ra addresses <<<"$CLUSTER_CONTROL_PLANE_ADDRESSES"
read -ra workers <<<"$CLUSTER_WORKERS"
first=${control_planes[0]}

# With real machines, this would be ssh.
on() { "${DOCKER:-docker}" exec --interactive "$@"; } # NODE COMMAND...

kubectl() { on "$first" kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 10s "$@"; }

etcdctl() {
  local pki=/etc/kubernetes/pki/etcd
  on "$first" etcdctl --cacert $pki/ca.crt --cert $pki/peer.crt --key $pki/peer.key "$@"
}

retry() { # COMMAND...
  for _ in {1..5}; do
    "$@" && return
    sleep 3
  done
  return 1
}

write_config() {
  cat - "$CLUSTER_COMPONENT_CONFIG" <<END | on "$first" tee /root/kubeadm.yaml >/dev/null
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: "$certificate_key"
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $CLUSTER_KUBERNETES_VERSION
controlPlaneEndpoint: "$CLUSTER_ENDPOINT"
apiServer: {certSANs: [127.0.0.1]}
etcd: $CLUSTER_ETCD
END
}

init() {
  on "$first" kubeadm init --config /root/kubeadm.yaml --upload-certs --ignore-preflight-errors "$CLUSTER_IGNORED_PREFLIGHT_ERRORS"
}

join() { # NODE FLAG...
  on "$1" "${join_command[@]}" --ignore-preflight-errors "$CLUSTER_IGNORED_PREFLIGHT_ERRORS" "${@:2}"
}

has_stacked_etcd() { [[ $CLUSTER_ETCD != *'"external"'* ]]; }

reset() { # NODE
  if [ "$retry_style" = plain-reset ]; then
    on "$1" kubeadm reset --force
  elif has_stacked_etcd; then
    # kubeadm deletes the data before it stops the kubelet, which may start etcd once more in between.
    on "$1" kubeadm reset --force && on "$1" rm -rf /var/lib/etcd/member
  else
    # That phase empties /var/lib/etcd even if it belongs to an external etcd.
    on "$1" kubeadm reset --force --skip-phases remove-etcd-member
  fi
}

# A member that has not started has no name, so it is found by its address.
remove_member() { # ADDRESS
  local members id
  members=$(etcdctl member list) || return
  id=$(grep -F -e "//$1:" -e "//[$1]:" <<<"$members" | cut -d, -f1) || return 0
  etcdctl member remove "$id"
}

# `kubeadm reset` cannot remove the member of a node that has not registered, but stops it and deletes its data anyway.
# So the member goes first, and if that fails, the installer gives up while the cluster still works.
undo_join() { # NODE [ADDRESS]
  if [ $# = 2 ] && has_stacked_etcd && [ "$retry_style" != plain-reset ]; then
    retry remove_member "$2"
  fi
  retry reset "$1"
  retry kubectl delete node "$1" --ignore-not-found
}

certificate_key=$(on "$first" kubeadm certs certificate-key)
write_config
init || { retry reset "$first"; init; }

printed_command=$(retry on "$first" kubeadm token create --print-join-command)
read -ra join_command <<<"$printed_command"

for ((index = 1; index < ${#control_planes[@]}; index++)); do
  node=${control_planes[index]}
  flags=(--control-plane --certificate-key "$certificate_key" --apiserver-advertise-address "${addresses[index]}")
  join "$node" "${flags[@]}" || { undo_join "$node" "${addresses[index]}"; join "$node" "${flags[@]}"; }
done

for node in "${workers[@]}"; do
  join "$node" || { undo_join "$node"; join "$node"; }
done
