# yaml-language-server: $schema=../../schema/workflow.v2.json
# Two of three control planes are gone for good, and etcd accepts no write. The third still has the data: a backup needs no majority.
# It becomes the only member of a new cluster, which the new machines join.
version: 2
summary: Two of three control planes are lost, and the cluster is rebuilt from the third
cluster:
  name: quorum-lost
  controlPlanes: 3
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: two machines burn
  fault: {id: fire, do: {kill: {what: node, nodes: [cp2, cp3]}}}
- name: backup of the survivor
  backup: {via: cp1}
- name: restore
  timeout: 10m
  restore: {nodes: cp1}
  expect:
    members: {voters: 1, learners: 0, started: 1}
    lostWrites: {max: 0}
- name: replace
  timeout: 10m
  replace: {nodes: [cp2, cp3]}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    nodes: {ready: 3, within: 2m}
    lostWrites: {max: 0}
    progress: {within: 2m}
- name: delete
  force: true
  delete: {}
