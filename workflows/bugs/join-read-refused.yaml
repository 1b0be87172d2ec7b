# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# kubeadm repeats most of its requests, but reads the Secret with the certificates (`getSecret`) and its own Node (`runKubeletStartJoinPhase`)
# only once. So one error, as from an API server that is just starting, ends the join. After the second, manifests are left, and preflight
# refuses the next attempt until `kubeadm reset` has run.
version: 2
summary: The API server refuses one request, and the join fails
vars: {kubernetes: v1.36}
matrix:
  resource: [secrets, nodes]
cluster:
  name: read-refused
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: join, error: refused by joinder's fault}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: once, on: {call: "get {{ .vars.resource }}", node: cp2}, do: {refuse: {status: 503}}}
  expect: {joins: ok}
- name: delete
  force: true
  delete: {}
