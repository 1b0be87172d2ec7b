# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: any-api-server: cannot list /api
# One object that the API server cannot decode makes each list of its resource fail, while /readyz stays green.
version: 2
summary: etcd has an object that the API server cannot read
# in a namespace, and without one
matrix: {key: [cronjobs/default, persistentvolumes]}
cluster:
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
- name: write past the API server
  exec: {nodes: cp1, command: [etcdctl, put, "/registry/{{ .vars.key }}/damaged", not an object]}
- name: the cache notices it
  wait: {time: 2s}
- name: delete
  force: true
  delete: {}
