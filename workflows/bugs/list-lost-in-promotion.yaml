# yaml-language-server: $schema=../../schema/workflow.v2.json
# guard: no report known
# good: kubernetes v1.34.0, v1.34.4, v1.35.4, v1.36.3, v1.37.2, v1.37.3
#
# 1.34.0 looks at the member list before each try of a promotion, and ends at the first error of that look, though the loop around
# it is there for passing errors. So one answer that is lost was said to be enough to end the join (kubernetes/kubernetes#136014 took
# the look away). It is not: the look itself asks again until etcdAPICall has passed (`listMembers` in app/util/etcd/etcd.go), as three
# runs in a row have shown, and all served versions must go on. The fifth list of a join that finds the slot free is the first of
# these looks; the fourth one is that of list-answer-lost.yaml.
version: 2
summary: A control plane joins, and etcd's answer to MemberList is lost before the promotion
vars: {kubernetes: v1.36.3}
cluster:
  name: list-promote
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: lost, on: {call: MemberList, node: cp2, nth: 5}, do: {dropAnswer: {times: 1}}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0}
- name: delete
  force: true
  delete: {}
