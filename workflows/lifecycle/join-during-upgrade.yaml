# yaml-language-server: $schema=../../schema/workflow.v2.json
# Between the upgrades of two control planes, a third one joins. It has the new version, as its packages would, and becomes a learner in
# a cluster of two versions of etcd: Kubernetes 1.36 installs etcd 3.6, and 1.37 installs 3.7.
version: 2
summary: A control plane joins while one of two has been upgraded
cluster:
  name: join-upgrade
  kubernetes: v1.36
  controlPlanes: 2
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: upgrade the first
  timeout: 10m
  upgrade: {to: v1.37, nodes: first}
- name: a third joins
  timeout: 5m
  scale: {controlPlanes: 3}
  expect:
    members: {voters: 3, learners: 0, started: 3, within: 1m}
    lostWrites: {max: 0}
- name: upgrade the second
  timeout: 10m
  upgrade: {to: v1.37, nodes: cp2}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    nodes: {ready: 3}
    lostWrites: {max: 0}
    staleReads: {max: 0}
- name: delete
  force: true
  delete: {}
