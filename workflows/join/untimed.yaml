# yaml-language-server: $schema=../../schema/workflow.v2.json
# For a run with your own --config, which a busy machine should not fail. serial.yaml also limits the times.
version: 2
summary: Two control planes, and all other nodes of --config, join one after the other, without timing expectations
vars: {controlPlanes: 3}
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: "{{ .vars.controlPlanes }}"
  allConfigNodes: true
tasks:
- name: init
  init: {}
- name: join
  join: {order: serial}
  expect:
    members: {voters: "{{ .cluster.count.members }}", learners: 0, started: "{{ .cluster.count.members }}", within: 1m}
    nodes: {ready: "{{ .cluster.count.nodes }}", within: 5m}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
