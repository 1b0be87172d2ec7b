# shellcheck shell=sh
# Replaces the data, and lets etcd start.
# `$1`: the restored data; `$2`: the copy of the backup; `$3`: the directory of disabled manifests; `$4`: etcd's data directory.
set -eu
[ ! -e "$4/member" ] || mv "$4/member" "$(mktemp -d /var/lib/etcd-before-restore.XXXX)/"
mv "$1/member" "$4/"
rm -r "$1" "$2"
mv "$3/etcd.yaml" /etc/kubernetes/manifests/
