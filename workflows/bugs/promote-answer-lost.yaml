# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3317, kubernetes/kubeadm#3152
# good: kubernetes v1.34.0, v1.36.3, v1.37.2, v1.37.3
# bad: kubernetes v1.29.4, v1.31.4, v1.34.4, v1.35.4
#
# etcd promotes the learner, and the answer is lost: kubeadm sees a deadline that has passed. It asks again, and etcd says that only a
# learner can be promoted. A kubeadm that reads the member list first finds a voter and goes on. kubernetes/kubernetes#130782 added
# that, #136014 lost it, and #139842 added it again. The other versions ask for two or three minutes, and fail.
version: 2
summary: A control plane joins, and etcd's answer to MemberPromote is lost
vars: {kubernetes: v1.36}
cluster:
  name: promote-lost
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.32": ">=1.32.12", "1.33": ">=1.33.8", "1.34": ">=1.34.4, <1.34.10", "1.35": ">=1.35.1, <1.35.7", "1.36": "<1.36.3"}
  issue: kubernetes/kubeadm#3317
  fails: {step: join, error: can only promote a learner member, residue: voter}
- kubeadm: {"1.29": ">=1.29.0", "1.30": ">=1.30.0", "1.31": "<1.31.11", "1.32": "<1.32.7", "1.33": "<1.33.3"}
  issue: kubernetes/kubeadm#3152
  fails: {step: join, error: can only promote a learner member, residue: voter}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: lost, on: {call: MemberPromote, node: cp2}, do: {dropAnswer: {times: 1}}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0}
- name: delete
  force: true
  delete: {}
