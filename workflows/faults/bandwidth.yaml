# yaml-language-server: $schema=../../schema/workflow.v2.json
# What the first node sends goes out at 512 KiB a second from the moment its learner is announced: the store's snapshot, each entry of
# the log, every answer of its API server. The join ends well.
version: 2
summary: The node that answers a joining one has a slow network
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: bandwidth
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 6m
  join: {nodes: cp2}
  faults:
  - {id: slow, on: {event: learner-announced}, do: {bandwidth: {nodes: first, rate: 512KiB}}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0, within: 30s}
    nodes: {ready: 2}
- name: delete
  force: true
  delete: {}
