# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# As in join-config-answer-lost.yaml, kubeadm stops retrying these reads long before the first request times out. Nothing has been upgraded
# by then, so the command can be run again.
version: 2
summary: The response with a component's configuration is lost, and the upgrade fails before it begins
vars: {kubernetes: v1.36}
matrix:
  configMap: [kube-proxy, kubelet-config]
  # `kubeadm upgrade plan` reads each twice, and `apply` once
  read: [1, 2, 3]
cluster:
  name: upgrade-config
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: could not download the}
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
  - {id: lost, on: {nth: "{{ .vars.read }}", call: "get configmaps/{{ .vars.configMap }}", node: cp1}, do: {dropAnswer: {times: 1}}}
- name: delete
  force: true
  delete: {}
