# yaml-language-server: $schema=../../schema/workflow.v2.json
# For a run with your own --config. It has no timing expectations, so a busy machine can pass it; serial.yaml has them.
version: 2
summary: Two control planes join one after the other, however long it takes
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
