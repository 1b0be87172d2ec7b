#!/bin/sh
# Runs a playbook with the roles of the checkout in $KUBESPRAY. `$1` is the `etcd_deployment_type`, and `$2` the playbook. Default: playbook.yml
set -eu
here=$(dirname "$0")
export ANSIBLE_CONFIG="${KUBESPRAY:?set it to a checkout of Kubespray}/ansible.cfg"
# Kubespray's own setting would remember the nodes of an earlier cluster.
export ANSIBLE_CACHE_PLUGIN=memory

exec ansible-playbook "$here/${2:-playbook.yml}" --extra-vars "@$here/vars.yml" --extra-vars "etcd_deployment_type=$1" \
  --skip-tags download,etcdctl,kube-proxy
