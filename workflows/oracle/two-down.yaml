# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, rows three- and five-two-down: two nodes of voters are dead. Of three that takes the quorum, and with it every API server.
version: 2
summary: A control plane joins while two voters of three or five are dead
vars: {kubernetes: "{{ resolve `default` }}"}
matrix: {voters: [3, 5]}
cluster:
  name: oracle-two
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: '{{ if eq .vars.voters "3" }}4{{ else }}6{{ end }}'
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: two and three
  timeout: 6m
  join: {nodes: [cp2, cp3]}
- name: four
  timeout: 6m
  join: {nodes: '{{ if eq .vars.voters "5" }}cp4{{ else }}worker1{{ end }}', allowEmpty: true}
- name: five
  timeout: 6m
  join: {nodes: '{{ if eq .vars.voters "5" }}cp5{{ else }}worker1{{ end }}', allowEmpty: true}
- name: dead
  fault: {id: dead, do: {kill: {what: node, nodes: [cp2, cp3]}}}
- name: the others see it
  wait: {time: 15s}
- name: join
  timeout: 7m
  join: {nodes: '{{ if eq .vars.voters "3" }}cp4{{ else }}cp6{{ end }}'}
  expect:
    joins: oracle
- name: delete
  force: true
  delete: {}
