# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: A second member that is added as a voter stops all writes until it runs, and 7 s more; a learner does not
# The new voter is half of the quorum from its add on. Before it takes part, its etcd asks its peers whether a downgrade is under way, which
# the old one cannot answer without a quorum: both wait until that times out after 7 s (docs/results/etcd.md).
# an empty version is the default one
vars: {etcd: ""}
matrix:
  kind: [learner, voter]
  delay: [0s, 5s, 30s]
cluster:
  etcd: {members: 1, nodes: 2, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 1m
  init: {}
- name: add
  timeout: 1m
  member: {add: {node: etcd2, as: "{{ .vars.kind }}"}}
- name: start
  timeout: 2m
  member: {start: {node: etcd2, delay: "{{ .vars.delay }}"}}
- name: promote
  description: a voter has its vote already; whether there are two voters then is judged below
  timeout: 1m
  ignoreError: true
  member: {promote: {node: etcd2, within: 10s}}
- name: gap
  description: a new voter has to be there for each write; so long its effect lasts
  timeout: 1m
  wait: {time: 2s}
  expect:
    members: {voters: 2, started: 2}
    writeGap:
      min: '{{ if eq .vars.kind "voter" }}{{ .vars.delay }}{{ else }}0s{{ end }}'
      max: '{{ if eq .vars.kind "voter" }}1m{{ else }}2s{{ end }}'
      over: run
    lostWrites: {max: 0}
    staleReads: {max: 0, over: run}
- name: delete
  force: true
  delete: {}
