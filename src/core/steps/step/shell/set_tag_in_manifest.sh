# shellcheck shell=sh
# Writes another tag into etcd's manifest, in one move: the kubelet would also read a half-written file.
# `$1`: the tag.
set -eu
manifest=/etc/kubernetes/manifests/etcd.yaml
sed "s|^\( *image: .*:\).*|\1$1|" $manifest >/etc/kubernetes/etcd.yaml
mv /etc/kubernetes/etcd.yaml $manifest
