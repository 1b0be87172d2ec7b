# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `kubeadm upgrade plan`, `diff` and the preflight checks of `apply` send most of their reads only once. Nothing has been upgraded when one
# of them fails, so the command can be run again.
version: 2
summary: The API server refuses one read, and the upgrade fails before it begins
vars: {kubernetes: v1.36}
matrix:
  call:
  - 1st list nodes
  - 1st list pods
  - 2nd list nodes
  - 1st list deployments
  - 1st get nodes
  - 1st get configmaps/coredns
  - 2nd list deployments
  - 2nd get configmaps/coredns
  - 3rd list deployments
  - 4th list nodes
  - 1st get /version
cluster:
  name: upgrade-refused
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: refused by joinder's fault}
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: couldn't list all nodes}
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: Unable to fetch cluster version}
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    nodes: {ready: 1}
- name: upgrade
  timeout: 15m
  upgrade: {to: current}
  faults:
  - id: once
    on: {nth: "{{ slice .vars.call 0 1 }}", call: "{{ slice .vars.call 4 }}", since: "create jobs", node: cp1}
    do: {refuse: {status: 503}}
- name: delete
  force: true
  delete: {}
