# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, rows one and three: nothing is in the way.
version: 2
summary: A control plane joins one or three that are well
vars: {kubernetes: "{{ resolve `default` }}"}
matrix: {voters: [1, 3]}
cluster:
  name: oracle-healthy
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: '{{ if eq .vars.voters "1" }}2{{ else }}4{{ end }}'
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: second
  timeout: 5m
  join: {nodes: '{{ if eq .vars.voters "1" }}worker1{{ else }}cp3{{ end }}', allowEmpty: true}
- name: third
  timeout: 5m
  join: {nodes: '{{ if eq .vars.voters "1" }}worker1{{ else }}cp4{{ end }}', allowEmpty: true}
- name: join
  timeout: 6m
  join: {nodes: cp2}
  expect:
    joins: oracle
- name: delete
  force: true
  delete: {}
