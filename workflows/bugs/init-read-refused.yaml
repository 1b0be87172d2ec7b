# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `kubeadm init` retries most of its requests, but not the read of the token in `upload-certs`, nor those for CoreDNS's Deployment, ConfigMap
# and Service. One error ends it after the control plane has started, and preflight refuses the next attempt.
version: 2
summary: The API server refuses one request, and kubeadm init fails
vars: {kubernetes: v1.36}
matrix:
  call: [list deployments, get configmaps/coredns, create services, get secrets]
cluster:
  name: init-refused
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: init, error: phase addon/coredns}
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: init, error: error to get token reference}
tasks:
- name: init
  timeout: 5m
  init: {}
  faults:
  - {id: once, on: {call: "{{ .vars.call }}", since: create secrets, node: cp1}, do: {refuse: {status: 503}}}
- name: delete
  force: true
  delete: {}
