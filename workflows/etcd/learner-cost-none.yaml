# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: What learner-cost.yaml is held against, the same load and the same three phases, and nobody joins
# an empty version is the default one
vars: {etcd: "", phase: 8s}
matrix:
  n: [1, 3]
load: {rate: '{{ if eq .vars.n "1" }}120{{ else }}40{{ end }}', valueSize: 256B}
cluster:
  etcd: {members: "{{ .vars.n }}", version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 1m
  init: {}
- name: before
  wait: {time: "{{ .vars.phase }}"}
- name: learning
  description: nobody does
  wait: {time: "{{ .vars.phase }}"}
- name: voting
  description: as before
  wait: {time: "{{ .vars.phase }}"}
- name: delete
  force: true
  delete: {}
