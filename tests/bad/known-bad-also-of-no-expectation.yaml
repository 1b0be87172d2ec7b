version: 2
cluster: {controlPlanes: 3}
knownBad:
- {issue: x/y#1, kubeadm: {"1.36": ">=1.36.0"}, fails: {step: join, error: timed out, also: [member]}}
tasks:
- name: init
  init: {}
- name: join
  join: {}
  expect:
    members: {voters: 3}
