# shellcheck shell=sh
# Prints `missing PROGRAM` for each program that nodes need and lack, then the images that kubeadm uses for the version `$1`.
# kind's images have `nft` since kind 0.23.
for program in /usr/local/bin/entrypoint bash systemctl containerd ctr crictl ip nft kubeadm kubelet kubectl; do
  command -v "$program" >/dev/null || echo "missing $program"
done
kubeadm config images list --kubernetes-version "$1" 2>/dev/null
