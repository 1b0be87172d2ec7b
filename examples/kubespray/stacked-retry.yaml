# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: A join fails after its member's promotion, and Kubespray's retry must keep the quorum
cluster: {forInstaller: true, controlPlanes: 2, endpoint: first-node}
tasks:
- name: install
  timeout: 30m
  install: {cmd: examples/kubespray/install.sh, args: [kubeadm]}
  faults:
  - {on: {line: was promoted as a voting member}, do: {kill: {what: kubeadm, nodes: cp2}}}
  expect:
    members: {voters: 2, learners: 0}
    nodes: {ready: 2}
    lostWrites: {max: 0}
