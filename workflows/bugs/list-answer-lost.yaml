# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubernetes#143356
# good: kubernetes v1.37.3
# bad: kubernetes v1.34.4, v1.35.4, v1.36.3, v1.37.2
#
# After kubeadm has written etcd's manifest it reads the member list to find the id of its member (`GetMemberID` in
# app/util/etcd/etcd.go). Between kubernetes/kubernetes#136014 and #143356 the retry loop around that call ends at the first error. So
# one lost answer, or a member that is busy for two seconds, ends the join with "context deadline exceeded" and leaves a learner in
# etcd. To recover, see killed-at-boundary.yaml.
#
# The fault drops the answer to the fourth list: kubeadm reads two while it connects and one before it adds the member.
# On a machine so busy that another call takes over 2 s, kubeadm reads more of them, and the fault meets the wrong one.
version: 2
summary: A control plane joins, and etcd's answer to MemberList is lost after the member was added
vars: {kubernetes: v1.36}
cluster:
  name: list-lost
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm:
    "1.32": ">=1.32.12"
    "1.33": ">=1.33.8"
    "1.34": ">=1.34.4"
    "1.35": ">=1.35.1, <1.35.11"
    "1.36": "<1.36.7"
    "1.37": "<1.37.3"
  issue: kubernetes/kubernetes#143356
  fails: {step: join, error: context deadline exceeded}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: lost, on: {call: MemberList, node: cp2, nth: 4}, do: {dropAnswer: {times: 1}}}
  expect: {joins: ok}
- name: delete
  force: true
  delete: {}
