# yaml-language-server: $schema=../../schema/workflow.v2.json
# The joining member's disk is full from its first byte on: etcd ends again and again, kubeadm waits two minutes for the member to start,
# and fails. What it has left is a learner that never started, and the voters go on.
version: 2
summary: The disk under the joining member's data is full
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: disk-full
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: full, on: {phase: kubelet-start, node: cp2}, do: {diskFull: {nodes: cp2}}}
  expect:
    joins: {cp2: {fails: is not started, residue: unnamed-learner}}
    members: {voters: 1, learners: 1, started: 1}
    nodes: {ready: {min: 1}}
- name: delete
  force: true
  delete: {}
