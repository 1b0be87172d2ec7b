# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubernetes#143356
# good: kubernetes v1.37.3
# bad: kubernetes v1.36.3
#
# The missing retry of list-answer-lost.yaml also affects `kubeadm reset`. It only warns, leaves the member in etcd, deletes its data, and exits
# with 0. Of two voters one is left, so the quorum is lost: docs/findings/kubeadm-reset-keeps-member.md.
version: 2
summary: A response of etcd to kubeadm reset is lost, and etcd loses its quorum
vars: {kubernetes: v1.36}
cluster:
  name: reset-list-lost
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
  fails: {step: etcd has a quorum, error: the member is still in the list, damage: [crash, lost-member]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    members: {voters: 2}
    nodes: {ready: 2}
- name: reset
  timeout: 5m
  exec: {nodes: cp2, command: [kubeadm, reset, --force]}
  faults:
  - {id: lost, on: {call: MemberList, node: cp2, nth: 2}, do: {dropAnswer: {times: 1}}}
- name: etcd has a quorum
  timeout: 2m
  exec:
    nodes: cp1
    script: |
      for _ in {1..5}; do
        etcdctl --command-timeout 2s get probe -w json && exit
        sleep 1
      done
      # a member that is alone in its list leads
      if etcdctl endpoint status | grep 'no leader'; then echo 'the member is still in the list'; fi
    output: {lacks: [the member is still in the list], contains: [revision]}
- name: delete
  force: true
  delete: {}
