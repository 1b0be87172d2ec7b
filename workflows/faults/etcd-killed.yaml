# yaml-language-server: $schema=../../schema/workflow.v2.json
# etcd of the node that joins is killed when its learner is there: the kubelet starts it again, and the join goes on.
version: 2
summary: The joining member's etcd is killed when its learner has started
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: etcd-killed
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
  - id: dead
    on: {call: MemberPromote, node: cp2}
    do: {kill: {what: etcd, nodes: cp2}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0, within: 60s}
    nodes: {ready: 2}
- name: delete
  force: true
  delete: {}
