# yaml-language-server: $schema=../../schema/workflow.v2.json
# What `joinder explore upgrade` disturbs. Each trial needs a new cluster, so this one has a single node.
version: 2
summary: One control plane is upgraded to the next minor version
vars: {from: v1.36, kubernetes: v1.37}
cluster:
  name: explore
  kubernetes: "{{ .vars.from }}"
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    nodes: {ready: 1}
- name: upgrade
  timeout: 20m
  upgrade: {to: "{{ .vars.kubernetes }}"}
- name: delete
  force: true
  delete: {}
