# shellcheck shell=sh
# Prints what a control plane has: an etcd member, and a backup of this time.
# `$1`: the backup; `$2`: the directory of disabled manifests.
if [ -e /etc/kubernetes/manifests/etcd.yaml ] || [ -e "$2/etcd.yaml" ]; then echo member; fi
if [ -e "$1" ]; then stat -c %Y "$1"; fi
