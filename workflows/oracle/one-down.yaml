# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, rows three-, four- and five-one-down: the node of a voter is dead. A newer kubeadm looks for more than half and asks
# the dead one for a whole etcdAPICall; etcd then wants connections to the quorum of one more: of 3 and of 4 that is 3, of 5 it is 4.
# etcd before 3.5.30 and 3.6.11 wants connections to all voters, and refuses in all three cases.
version: 2
summary: A control plane joins while one voter of three, four or five is dead
vars: {kubernetes: "{{ resolve `default` }}"}
matrix: {voters: [3, 4, 5]}
cluster:
  name: oracle-one
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: '{{ if eq .vars.voters "3" }}4{{ else if eq .vars.voters "4" }}5{{ else }}6{{ end }}'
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
  join: {nodes: '{{ if eq .vars.voters "3" }}worker1{{ else }}cp4{{ end }}', allowEmpty: true}
- name: five
  timeout: 6m
  join: {nodes: '{{ if eq .vars.voters "5" }}cp5{{ else }}worker1{{ end }}', allowEmpty: true}
- name: dead
  fault: {id: dead, do: {kill: {what: node, nodes: cp2}}}
- name: the others see it
  wait: {time: 15s}
- name: join
  timeout: 7m
  join: {nodes: '{{ if eq .vars.voters "3" }}cp4{{ else if eq .vars.voters "4" }}cp5{{ else }}cp6{{ end }}'}
  expect:
    joins: oracle
- name: delete
  force: true
  delete: {}
