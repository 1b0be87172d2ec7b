# yaml-language-server: $schema=../../schema/workflow.v2.json
# Run this from the root of the repository. To search it: joinder explore workflows/install/shell.yaml --task install
version: 2
summary: A shell script installs two control-plane nodes
vars:
  retry: safe # or plain-reset
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
tasks:
- name: install
  install: {cmd: examples/installer/install.sh, args: ["{{ .vars.retry }}"]}
  expect:
    joins: ok
    members: {voters: 2, learners: 0}
    nodes: {ready: 2}
    lostWrites: {max: 0}
