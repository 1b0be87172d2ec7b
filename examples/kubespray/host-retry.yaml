# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: A join fails early, and Kubespray's retry must keep the data of the etcd on that node
cluster: {forInstaller: true, controlPlanes: 3, endpoint: first-node}
tasks:
- name: install
  timeout: 30m
  install: {cmd: examples/kubespray/install.sh, args: [host]}
  faults:
  - {on: {phase: download-certs, node: cp2}, do: {kill: {what: kubeadm, nodes: cp2}}}
  expect:
    # systemd restarts a member that has lost its data, so the final state does not show the loss.
    logs: {kubeadm: {none: [Deleted contents of the etcd data directory]}}
    members: {voters: 3, learners: 0}
    nodes: {ready: 3}
    lostWrites: {max: 0}
