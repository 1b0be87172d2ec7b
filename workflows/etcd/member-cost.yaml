# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: What a new member costs the leader and itself, by the size of the store
# The summary has the figures as tables, and index.html as plots. With `--repeat 3`, each has a median and a range.
# an empty version is the default one
vars: {etcd: "", valueSize: 4KiB}
matrix:
  preload: [0, 50MiB, 200MiB]
load: {preload: "{{ .vars.preload }}", preloadValueSize: "{{ .vars.valueSize }}"}
cluster:
  etcd: {members: 1, nodes: 2, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 6m
  init: {}
- name: add
  timeout: 1m
  member: {add: {node: etcd2}}
- name: start
  timeout: 2m
  member: {start: {node: etcd2}}
- name: promote
  timeout: 3m
  member: {promote: {node: etcd2, within: 2m}}
  expect: {members: {voters: 2}}
- name: delete
  force: true
  delete: {}
