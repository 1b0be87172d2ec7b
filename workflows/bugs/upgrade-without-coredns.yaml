# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.36.3
#
# `dns.disabled` makes kubeadm skip CoreDNS in `init` and `upgrade`. But `RunCoreDNSMigrationCheck` does not look at it, and takes the
# missing CoreDNS for one with an unknown version.
version: 2
summary: CoreDNS is disabled in the configuration, and kubeadm refuses to upgrade because it cannot migrate it
vars: {kubernetes: v1.36}
cluster:
  name: no-coredns
  kubernetes: "{{ .vars.kubernetes }}"
  kubeadm: |
    kind: ClusterConfiguration
    dns: {disabled: true}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: "start version '' not supported"}
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    nodes: {ready: 1}
- name: upgrade
  upgrade: {to: current}
- name: delete
  force: true
  delete: {}
