# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Cluster API upgrades a control-plane node by replacing it, while clients write
vars:
  clusterApi: v1.14.2
  kubernetes: v1.36
  to: v1.37
cluster:
  name: capi-upgrade
  kubernetes: "{{ .vars.kubernetes }}"
  loadBalancer: true
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: upgrade
  timeout: 20m
  capi: {kubernetes: "{{ .vars.to }}"}
  expect:
    members: {voters: 1, learners: 0}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
