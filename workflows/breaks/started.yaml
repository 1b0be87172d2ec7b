# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: started: is without a name, and no join of it has run for
# Must fail, by the invariant `started` and in the task `wait`: a member is added that nobody ever starts, as a joiner does that dies
# between its MemberAdd and its manifest. It would hold the only learner slot for ever.
version: 2
summary: A learner is added that never starts
cluster:
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
- name: add a member
  timeout: 1m
  exec:
    nodes: first
    script: |
      set -eu
      etcdctl member add nobody --learner --peer-urls https://10.254.254.254:2380
- name: wait
  timeout: 3m
  wait: {time: 2m}
- name: delete
  force: true
  delete: {}
