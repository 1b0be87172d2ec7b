# yaml-language-server: $schema=../../schema/workflow.v2.json
# The node that joins cannot reach the others for ten seconds from kubeadm's etcd phase on: calls fail, kubeadm goes on asking, and the
# join ends well when the nodes see each other again.
version: 2
summary: The joining node is cut off for ten seconds
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: partition
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2, watchCalls: true}
  faults:
  - id: cut
    on: {call: MemberAdd, node: cp2}
    do: {partition: {from: cp2, to: first}}
    until: 10s
  expect:
    joins: ok
    members: {voters: 2, learners: 0, within: 30s}
    nodes: {ready: 2}
- name: delete
  force: true
  delete: {}
