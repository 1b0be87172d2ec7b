version: 2
summary: A known bug accepts any error of its step, and a task is for another version
cluster:
  name: old-known
  controlPlanes: 1
  endpoint: dns-name
knownBad:
- kubeadm: {"1.36": ">=1.36.0"}
  issue: no report known
  fails: {step: broken}
tasks:
- name: init
  init: {}
  expect:
    nodes: {ready: 1, within: 5m}
- name: skipped
  when: {kubernetes: "<1.30"}
  cmd: "false"
- name: broken
  cmd: "false"
