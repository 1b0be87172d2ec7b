# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Kubespray installs three control-plane nodes with stacked etcd
cluster: {forInstaller: true, controlPlanes: 3, endpoint: first-node}
tasks:
- name: install
  timeout: 30m
  install: {cmd: examples/kubespray/install.sh, args: [kubeadm]}
  expect:
    joins: ok
    members: {voters: 3, learners: 0}
    nodes: {ready: 3}
    lostWrites: {max: 0}
