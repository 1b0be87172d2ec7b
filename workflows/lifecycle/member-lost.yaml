# yaml-language-server: $schema=../../schema/workflow.v2.json
# A new control plane can only join after the lost one has been removed from etcd: with one of three voters down, etcd refuses new members.
version: 2
summary: One of three control planes is lost for good, and a new one takes its place
cluster:
  name: member-lost
  controlPlanes: 4
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: [cp2, cp3]}
- name: a machine burns
  fault: {id: fire, do: {kill: {what: node, nodes: cp3}}}
- name: the others see it
  wait: {time: 15s}
- name: join first
  timeout: 7m
  join: {nodes: cp4}
  expect:
    joins: {cp4: {fails: unhealthy cluster}}
- name: replace
  timeout: 10m
  replace: {nodes: cp3}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    nodes: {ready: 3, within: 2m}
    lostWrites: {max: 0}
    progress: {within: 2m}
- name: delete
  force: true
  delete: {}
