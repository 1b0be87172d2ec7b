# shellcheck shell=sh
# Sets the server of the kubeconfig `$1` to `$2`.
# kubeadm writes the node's own address into the kubelet's kubeconfig, as if the node were a control plane (always since 1.35,
# before by a feature gate). A worker has no API server at that address.
name=$(kubectl --kubeconfig "$1" config view -o 'jsonpath={.clusters[0].name}')
kubectl --kubeconfig "$1" config set-cluster "$name" --server="$2" 2>&1
