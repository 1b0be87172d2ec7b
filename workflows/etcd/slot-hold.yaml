# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: How long one joiner holds the learner slot, by the size of the store
# Measures the time from adding a learner to its promotion. The last of the nodes that join in parallel waits that long for each of
# the others, and 5 s more after the second and the third voter. kubeadm gives up after 2 min (etcdAPICall).
# an empty version is the default one
vars: {etcd: ""}
matrix:
  preload: [10MiB, 100MiB, 500MiB]
load: {preload: "{{ .vars.preload }}"}
cluster:
  etcd: {members: 1, nodes: 3, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 6m
  init: {}
- name: add
  timeout: 1m
  member: {add: {node: etcd2}}
- name: the slot is taken
  timeout: 1m
  member: {add: {node: etcd3}, fails: too many learner members}
- name: start
  timeout: 2m
  member: {start: {node: etcd2}}
- name: promote
  timeout: 3m
  member: {promote: {node: etcd2, within: 2m}}
  expect: {promotion: {max: 2m}}
- name: the next one
  description: etcd wants the new voter connected for 5 s
  timeout: 1m
  member: {add: {node: etcd3, within: 30s}}
  expect: {members: {voters: 2, learners: 1}}
- name: delete
  force: true
  delete: {}
