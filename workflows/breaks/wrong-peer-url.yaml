# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: reachable: at https://localhost:2380
# The members keep one direction of their connections, so they look healthy. But no new member could reach the first one.
version: 2
summary: A voter's peer URL is changed to localhost after the join
cluster:
  controlPlanes: 2
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: change it
  member: {update: {node: cp1, peerUrl: "https://localhost:2380"}}
- name: delete
  force: true
  delete: {}
