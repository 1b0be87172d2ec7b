# yaml-language-server: $schema=../../schema/workflow.v2.json
# The first run on a new machine (scripts/quickstart --etcd). It judges results and not times, so a busy machine can pass it;
# grow.yaml judges both.
version: 2
summary: One etcd member grows to three, however long it takes
cluster:
  etcd: {members: 1, nodes: 3}
tasks:
- name: init
  init: {}
- {name: add etcd2, member: {add: {node: etcd2, within: 2m}}}
- {name: start etcd2, member: {start: {node: etcd2}}}
- {name: promote etcd2, member: {promote: {node: etcd2, within: 2m}}}
- {name: add etcd3, member: {add: {node: etcd3, within: 2m}}}
- {name: start etcd3, member: {start: {node: etcd3}}}
- name: promote etcd3
  member: {promote: {node: etcd3, within: 2m}}
  expect:
    members: {voters: 3, learners: 0, started: 3, within: 1m}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
