# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `kubeadm upgrade apply` sends several requests for the add-ons only once, shortly after it has restarted the API server. If one fails, the
# control plane has the new version, and CoreDNS or kube-proxy still the old one.
version: 2
summary: The API server refuses one request for an add-on, and the upgrade ends half done
vars: {kubernetes: v1.36}
matrix:
  call:
  - 1st list pods
  - 1st list deployments
  - 1st get configmaps/coredns
  - 2nd list deployments
  - 1st create services
  - 1st update services
  - 2nd list pods
cluster:
  name: addon-refused
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: phase addon/}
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
    on: {nth: "{{ slice .vars.call 0 1 }}", call: "{{ slice .vars.call 4 }}", since: "update rolebindings/kubeadm:bootstrap-signer-clusterinfo", node: cp1}
    do: {refuse: {status: 503}}
- name: delete
  force: true
  delete: {}
