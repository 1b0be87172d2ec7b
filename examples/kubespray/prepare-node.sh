#!/bin/sh
# Provides what Kubespray's roles preinstall and download would, from the node image.
# `$1` and `$2` are the versions of Kubernetes and etcd by which Kubespray names its downloads.
set -eu
arch=$(dpkg --print-architecture)

mkdir -p /etc/kubernetes/ssl /etc/kubernetes/manifests /usr/local/bin/kubernetes-scripts "/opt/releases/etcd-v$2-linux-$arch"
ln -s ssl /etc/kubernetes/pki
# It would override Kubespray's unit.
rm /etc/systemd/system/kubelet.service.d/10-kubeadm.conf

cp /usr/bin/kubeadm /usr/bin/etcdctl /usr/bin/etcdutl /usr/local/bin/
for binary in kubelet kubectl; do cp /usr/bin/$binary "/opt/releases/$binary-$1-$arch"; done
cp /kind/store/*/snapshots/*/fs/usr/local/bin/etcd "/opt/releases/etcd-v$2-linux-$arch/"
