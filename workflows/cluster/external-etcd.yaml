# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Control-plane nodes join a cluster whose external etcd has three members with TLS, while its leader is killed
matrix:
  placement: [own-nodes, control-planes]
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 3
  etcd: {external: "{{ .vars.placement }}"}
tasks:
- name: init
  init: {}
  expect:
    members: {voters: 3, learners: 0}
- name: join
  join: {}
  faults:
  - {on: {phase: kubelet-start, node: cp2}, do: {kill: {what: etcd, nodes: leader}}}
  expect:
    joins: ok
    nodes: {ready: 3}
- name: restart a member
  restart: {nodes: leader, what: etcd}
  expect:
    members: {voters: 3, started: 3}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
