# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Once etcd has compacted its log, a new member serves no client for 7 s
# Each case: one member with so many entries, then a learner that is added and started, and the time until it answers clients.
vars: {snapshotCount: 10000}
matrix:
  etcd: [3.5.16, 3.6.16, 3.7.3]
  entries: [1, 50, 150, 400]
# what others write would come as entries behind the snapshot, and change what is seen
load: {off: true}
cluster:
  etcd:
    members: 1
    nodes: 2
    version: "{{ .vars.etcd }}"
    args: {snapshot-count: "{{ .vars.snapshotCount }}"}
knownBad:
- etcd: {"3.5": ">=3.5.0", "3.6": ">=3.6.0", "3.7": ">=3.7.0", "3.8": ">=3.8.0"}
  issue: etcd-io/etcd#18534
  fails: {step: serves, error: "time step"}
  # before the first compaction nothing is wrong
  strict: false
tasks:
- name: init
  timeout: 1m
  init: {}
- name: put
  timeout: 5m
  member: {put: {entries: "{{ .vars.entries }}", size: 100B}}
- name: add
  timeout: 1m
  member: {add: {node: etcd2}}
- name: serves
  timeout: 1m
  member: {start: {node: etcd2, until: serving}}
  expect: {time: {step: {max: 3s}}}
- name: look
  description: etcd's log is read ten times a second
  wait: {time: 500ms}
- name: delete
  force: true
  delete: {}
