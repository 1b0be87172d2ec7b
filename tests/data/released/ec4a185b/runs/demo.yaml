version: 2
summary: One control-plane node is initialized
cluster:
  name: demo
  controlPlanes: 1
  endpoint: load-balancer
tasks:
- name: init
  init: {}
  expect:
    members: {voters: 1, learners: 0, started: 1, within: 1m}
    nodes: {ready: 1, within: 5m}
