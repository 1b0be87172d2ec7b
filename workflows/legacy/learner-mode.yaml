# yaml-language-server: $schema=../../schema/workflow.v2.json
# Why kubeadm adds a member as a learner. A second voter is half of the quorum from the moment at which it is added, so nothing is
# written until its etcd runs. A learner does not count. Only kubeadm 1.31 and older can turn that off (docs/results/etcd.md).
version: 2
summary: Without learner mode, a join stops all writes, and a kubelet that hangs costs the quorum
vars: {kubernetes: v1.31}
matrix:
  learnerMode: ["false", "true"]
cluster:
  name: learner-mode
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  kubeadm: |
    kind: ClusterConfiguration
    featureGates: {EtcdLearnerMode: {{ .vars.learnerMode }}}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: a good join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    members: {voters: 2, started: 2}
    writeGap:
      min: '{{ if eq .vars.learnerMode "true" }}0s{{ else }}2s{{ end }}'
      max: '{{ if eq .vars.learnerMode "true" }}2s{{ else }}1m{{ end }}'
- name: reset
  timeout: 3m
  reset: {nodes: cp2}
- name: the kubelet hangs
  fault: {id: hangs, on: {call: MemberAdd, node: cp2}, do: {pause: {what: kubelet, nodes: cp2}}}
- name: a join that cannot end
  description: kubeadm would wait 2 minutes for a learner, and longer for a voter
  timeout: 5m
  join: {nodes: cp2}
  # without learner mode
  breaks: {nodes: cp2, harm: [unstarted-voter]}
  faults:
  - {id: gives-up, on: {after: 1m}, do: {kill: {what: kubeadm, nodes: cp2}}}
  expect:
    joins: {cp2: {fails: it was killed}}
    writeGap:
      min: '{{ if eq .vars.learnerMode "true" }}0s{{ else }}20s{{ end }}'
      max: '{{ if eq .vars.learnerMode "true" }}2s{{ else }}10m{{ end }}'
    state:
      has: {etcd: ['{{ if eq .vars.learnerMode "true" }}has a quorum{{ else }}cp2 is a voter that has not started{{ end }}']}
      lacks: {etcd: ['{{ if eq .vars.learnerMode "true" }}cp2 is a voter that has not started{{ else }}has a quorum{{ end }}']}
- name: the kubelet recovers
  heal: hangs
  expect:
    members: {started: 2, within: 2m}
- name: delete
  force: true
  delete: {}
