version: 2
summary: One control-plane node is initialized, and misses an expectation
cluster:
  name: old-demo
  controlPlanes: 1
  endpoint: load-balancer
tasks:
- name: init
  init: {}
  expect:
    nodes: {ready: 1, within: 5m}
- name: check
  expect:
    leader: {changes: {min: 1}}
