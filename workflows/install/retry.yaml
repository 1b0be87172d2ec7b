# yaml-language-server: $schema=../../schema/workflow.v2.json
# Run this from the root of the repository. With `--var retry=plain-reset`, the cluster loses its quorum.
version: 2
summary: kubeadm is killed once it has promoted its member, and the installer's retry must not harm the cluster
vars:
  retry: safe
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
tasks:
- name: install
  install: {cmd: examples/installer/install.sh, args: ["{{ .vars.retry }}"]}
  faults:
  - {on: {line: was promoted as a voting member}, do: {kill: {what: kubeadm, nodes: cp2}}}
  expect:
    joins: {cp2: {fails: it was killed}}
    members: {voters: 2, learners: 0}
    nodes: {ready: 2}
    lostWrites: {max: 0}
