# yaml-language-server: $schema=../../schema/workflow.v2.json
# For a run with your own --config, which a busy machine should not fail. serial.yaml also limits the times.
version: 2
summary: Two control planes join one after the other, without timing expectations
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 3
tasks:
- name: init
  init: {}
- name: join
  join: {nodes: secondaries, order: serial}
  expect:
    members: {voters: 3, learners: 0, started: 3, within: 1m}
    nodes: {ready: 3, within: 5m}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
