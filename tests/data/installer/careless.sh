#!/bin/sh
# careless.sh init        initializes the first node, without 127.0.0.1 in its certificate, and calls kubectl on this machine at once
# careless.sh ARGUMENT... runs kubeadm there, and ignores its failure
set -eu
node=$CLUSTER_CONTROL_PLANES

if [ "$1" != init ]; then
  docker exec "$node" kubeadm "$@" || true
  exit
fi

docker cp --follow-link "$node:/usr/bin/kubectl" "$ARTIFACTS/kubectl"
cat - "$CLUSTER_COMPONENT_CONFIG" <<END | docker exec --interactive "$node" tee /root/kubeadm.yaml
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $CLUSTER_KUBERNETES_VERSION
etcd: $CLUSTER_ETCD
END
docker exec "$node" kubeadm init --config /root/kubeadm.yaml --ignore-preflight-errors "$CLUSTER_IGNORED_PREFLIGHT_ERRORS"
"$ARTIFACTS/kubectl" --cache-dir "$ARTIFACTS/cache" get nodes --output name
