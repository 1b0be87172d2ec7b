# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.36.3
#
# `kubeadm init` writes the patched configuration for the kubelet, but takes the port of its health check from the unpatched one.
# kubernetes/kubernetes#126224 has fixed that for `kubeadm join` only.
version: 2
summary: A patch moves the kubelet's health port, and kubeadm init waits at the old one
vars: {kubernetes: v1.36}
cluster:
  name: healthz-port
  kubernetes: "{{ .vars.kubernetes }}"
  kubeadm: |
    kind: InitConfiguration
    patches: {directory: /patches}
    # shorter than the default of 4 minutes
    timeouts: {kubeletHealthCheck: 20s}
  nodes:
  - nodes: all
    files: {/patches/kubeletconfiguration.yaml: "healthzPort: 11248"}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: init, error: "127.0.0.1:10248"}
tasks:
- name: init
  timeout: 5m
  init: {}
- name: delete
  force: true
  delete: {}
