# shellcheck shell=sh
# Prints `yes` for each ConfigMap that the node may read.
# With the kubelet's credentials, which kubeadm uses on the other nodes. The arguments are the names of the `ConfigMap`s.
for map in "$@"; do
kubectl --kubeconfig /etc/kubernetes/kubelet.conf auth can-i get "configmaps/$map" -n kube-system; done 2>&1
