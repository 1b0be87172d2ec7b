# shellcheck shell=sh
# Fails if the node lacks etcd's image with the tag `$1`.
image=$(sed -n 's/^ *image: \(.*\):.*/\1/p' /etc/kubernetes/manifests/etcd.yaml):$1
ctr -n k8s.io images ls -q | grep -qxF "$image" || { echo "the node has no image $image"; exit 1; }
