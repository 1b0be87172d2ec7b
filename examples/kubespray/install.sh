#!/bin/sh
# Runs a playbook of this directory with the roles of the checkout in $KUBESPRAY.
# `$1` is the playbook, `$2` the `etcd_deployment_type`, and the rest is for ansible-playbook.
set -eu
here=$(dirname "$0") playbook=$1 etcd=$2
shift 2
export ANSIBLE_CONFIG="${KUBESPRAY:?set it to a checkout of Kubespray}/ansible.cfg"
# Kubespray's own setting would remember the nodes of an earlier cluster.
export ANSIBLE_CACHE_PLUGIN=memory

exec ansible-playbook "$here/$playbook" --extra-vars "@$here/vars.yml" --extra-vars "etcd_deployment_type=$etcd" \
  --skip-tags download,etcdctl,kube-proxy "$@"
