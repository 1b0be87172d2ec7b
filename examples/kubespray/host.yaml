# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Kubespray installs three control-plane nodes with etcd as a service on them
cluster: {forInstaller: true, controlPlanes: 3, endpoint: first-node}
tasks:
- name: install
  timeout: 30m
  install: {cmd: examples/kubespray/install.sh, args: [host]}
  expect:
    joins: ok
    members: {voters: 3, learners: 0}
    nodes: {ready: 3}
    lostWrites: {max: 0}
