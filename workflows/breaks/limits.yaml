# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: limits: task "sleep" was ended at its limit
# Must fail, by its task `sleep` and by the invariant `limits`: the command in the node does not end by itself in its time.
version: 2
summary: A task has to be ended at its limit
cluster:
  controlPlanes: 1
tasks:
- name: create
  create: {}
- name: sleep
  timeout: 3s
  exec: {nodes: all, command: [sleep, "60"]}
- name: delete
  force: true
  delete: {}
