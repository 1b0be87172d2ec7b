# shellcheck shell=sh
# Stops the API server and etcd, and takes their manifests away, so that the kubelet does not start them again.
#
# Taking the manifests away is not enough. A kubelet removes no pod until it has once listed the pods of the API server
# (kubernetes/kubernetes#116880). If it has just started, or etcd has no quorum, that may never happen.
# `$1`: the directory of disabled manifests.
set -eu
mkdir -p "$1"
systemctl stop kubelet
trap 'systemctl start kubelet' EXIT
for name in kube-apiserver etcd; do
  manifest=/etc/kubernetes/manifests/$name.yaml
  [ ! -e "$manifest" ] || mv "$manifest" "$1/"
  ids=$(crictl ps --name "^$name\$" -q)
  # shellcheck disable=SC2086 # one argument for each id
  [ -z "$ids" ] || crictl --timeout 1m stop --timeout 5 $ids >/dev/null
done
