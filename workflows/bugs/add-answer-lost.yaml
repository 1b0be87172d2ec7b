# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3111
# good: kubernetes v1.34.0, v1.34.4, v1.35.4, v1.36.3, v1.37.2, v1.37.3
# bad: kubernetes v1.29.4
#
# etcd adds the learner, and the answer is lost. kubeadm must find its own address in the member list and go on. Before
# kubernetes/kubernetes#127491 it asks again, and gets "Peer URLs already exists" until its time is up.
version: 2
summary: A control plane joins, and etcd's answer to MemberAdd is lost
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: add-lost
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.29": "<1.29.10", "1.30": "<1.30.6", "1.31": "<1.31.2"}
  issue: kubernetes/kubeadm#3111
  fails: {step: join, error: Peer URLs already exists, residue: unnamed-learner, also: [members]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: lost, on: {call: MemberAdd, node: cp2}, do: {dropAnswer: {times: 1}}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0, started: 2}
- name: delete
  force: true
  delete: {}
