# For `scripts/verify pod`: a case for each of two pods. One fails, so that there are artifacts of a failure.
# It fails while etcd has one member: the order of several follows their random ids, and is part of the result.
version: 2
summary: A second etcd member joins
vars: {etcd: 3.6.16}
matrix:
  votersAfterInit: [1, 2]
cluster:
  etcd: {members: 1, nodes: 2, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  init: {}
  expect:
    members: {voters: "{{ .vars.votersAfterInit }}", within: 2s}
- {name: add, member: {add: {node: etcd2, within: 2m}}}
- {name: start, member: {start: {node: etcd2}}}
- name: promote
  member: {promote: {node: etcd2, within: 2m}}
  expect:
    members: {voters: 2}
