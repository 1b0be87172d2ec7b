# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Cluster API grows to five control-plane nodes, replaces two Machines that are deleted at once, and shrinks to one
vars:
  clusterApi: v1.14.2
cluster:
  name: capi-five
  loadBalancer: true
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: five
  timeout: 15m
  capi: {replicas: 5}
  expect:
    members: {voters: 5, learners: 0, started: 5}
    lostWrites: {max: 0}
- name: two deleted at once
  timeout: 15m
  capi: {deleteMachines: [cp1, cp2]}
  expect:
    members: {voters: 5, learners: 0, started: 5}
    lostWrites: {max: 0}
- name: one again
  timeout: 15m
  capi: {replicas: 1}
  expect:
    members: {voters: 1, learners: 0}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
