# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# kubeadm does not sync its files, so a power failure shortly after `init` or `join` can leave them empty. If `kubeadm reset` can read neither
# the cluster's configuration nor etcd's manifest, it assumes an external etcd, and keeps the data with all Secrets. With a missing manifest,
# it would delete the default directory.
version: 2
summary: etcd's manifest is empty, and kubeadm reset leaves etcd's data on the node
vars: {kubernetes: v1.36}
cluster:
  name: reset-data
  kubernetes: "{{ .vars.kubernetes }}"
load: {off: true}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: the data is gone, error: member}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: empty files
  exec: {nodes: cp1, command: [truncate, --size=0, /etc/kubernetes/admin.conf, /etc/kubernetes/manifests/etcd.yaml]}
- name: reset
  timeout: 5m
  reset: {nodes: cp1}
- name: the data is gone
  exec: {nodes: cp1, command: [ls, /var/lib/etcd], output: {lacks: [member]}}
- name: delete
  force: true
  delete: {}
