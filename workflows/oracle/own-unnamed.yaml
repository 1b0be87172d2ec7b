# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, row own-unnamed: kubeadm was killed when etcd had added its member, and `kubeadm reset` leaves that in the list. The
# next join from the same address takes it over.
version: 2
summary: A control plane joins again, whose learner never started
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: oracle-unnamed
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: killed
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: killed, on: {call: MemberAdd, node: cp2, at: answer}, do: {kill: {what: kubeadm, nodes: cp2}}}
  expect:
    joins: {cp2: {fails: it was killed, residue: unnamed-learner}}
- name: reset
  timeout: 3m
  reset: {nodes: cp2}
- name: join
  timeout: 6m
  join: {nodes: cp2}
  expect:
    joins: oracle
- name: delete
  force: true
  delete: {}
