# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, row queue: three join at once behind one place for learners, and kubeadm gives up after 7 s.
version: 2
summary: Three control planes join at once, and have 7 s to get the place for learners
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: oracle-queue
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 4
  timeouts: {etcdAPICall: 7s, tlsBootstrap: 1m, discovery: 1m}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 6m
  join: {nodes: secondaries}
  expect:
    joins: oracle
- name: repair
  timeout: 5m
  repair: {}
- name: delete
  force: true
  delete: {}
