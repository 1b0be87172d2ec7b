# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, rows stale-learner and stale-learner-of-two: a learner of a node that is not there any more holds the only place for
# learners, or one of two. `repair` takes it out, and the join succeeds.
version: 2
summary: A control plane joins while the learner of a lost node is in the list
vars: {kubernetes: "{{ resolve `default` }}"}
matrix: {limit: [1, 2]}
cluster:
  name: oracle-stale
  kubernetes: "{{ .vars.kubernetes }}"
  etcd: {args: {max-learners: "{{ .vars.limit }}"}}
  controlPlanes: 3
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: a learner that nobody will start
  exec:
    nodes: first
    script: |
      etcdctl member add nobody --learner --peer-urls https://192.0.2.1:2380
  breaks: {nodes: first, harm: [unstarted-learner]}
- name: join
  timeout: 6m
  join: {nodes: cp2}
  expect:
    joins: oracle
- name: repair
  timeout: 3m
  repair: {}
  expect:
    members: {learners: 0}
- name: again
  description: where it failed, the same node; else another one
  timeout: 5m
  join: {nodes: '{{ if eq .vars.limit "1" }}cp2{{ else }}cp3{{ end }}'}
  expect:
    joins: oracle
    members: {learners: 0, voters: '{{ if eq .vars.limit "1" }}2{{ else }}3{{ end }}'}
- name: delete
  force: true
  delete: {}
