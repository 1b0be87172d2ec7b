# yaml-language-server: $schema=../../schema/workflow.v2.json
# Start your own test from this file. `joinder lint FILE` checks it, and `joinder run FILE` runs it.
# `joinder schema KEY` describes a key: try cluster, tasks, faults.on, faults.do and expect.
version: 2
summary: A join survives a crash of the new etcd member
cluster:
  # the nodes cp1 and cp2
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  init: {}
- name: join
  join: {nodes: cp2}
  # when kubeadm asks etcd to make the new member a voter, that member is killed
  faults:
  - id: crash
    on: {call: MemberPromote, node: cp2}
    do: {kill: {what: etcd, nodes: cp2}}
  # what must be true after the join
  expect:
    members: {voters: 2, learners: 0, within: 60s}
