# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: alive-at-end: etcd has no quorum
# Every task passes, and nothing in the workflow says that the cluster may be dead.
version: 2
summary: A script takes one of two voters away for good
cluster:
  controlPlanes: 2
  endpoint: first-node
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: reset without leaving etcd
  exec:
    nodes: cp2
    script: |
      kubeadm reset --force --skip-phases=remove-etcd-member
  # kubeadm reset ends etcd with SIGKILL; the outage is left undeclared
  breaks: {nodes: cp2, harm: [kill]}
- name: delete
  force: true
  delete: {}
