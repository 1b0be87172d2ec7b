# yaml-language-server: $schema=../../schema/workflow.v2.json
# guard: kubernetes/kubeadm#3111
# good: kubernetes v1.34.0, v1.34.4, v1.35.4, v1.36.3, v1.37.2, v1.37.3
#
# etcd adds the learner, and the answer is lost. A kubeadm before k/k 127491 (1.27 to 1.31.1) asked again until "Peer URLs already
# exists" had filled its two minutes; since then it finds its own address in the member list. It must stay so.
version: 2
summary: A control plane joins, and etcd's answer to MemberAdd is lost
vars: {kubernetes: v1.36.3}
cluster:
  name: add-lost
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
  - {id: lost, on: {call: MemberAdd, node: cp2}, do: {dropAnswer: {times: 1}}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0}
- name: delete
  force: true
  delete: {}
