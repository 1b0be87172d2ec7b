# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `kubeadm reset` reads its Node once. If that request fails, kubeadm only warns, leaves the member in etcd, deletes its data, and exits
# with 0. Of two voters one is left, so the quorum is gone for good: docs/findings/kubeadm-reset-keeps-member.md.
version: 2
summary: The API server refuses one request of kubeadm reset, and etcd loses its quorum
vars: {kubernetes: v1.36}
cluster:
  name: reset-refused
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: etcd has a quorum, error: the member is still in the list, damage: [crash, lost-member]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    members: {voters: 2}
    nodes: {ready: 2}
- name: reset
  timeout: 5m
  exec: {nodes: cp2, command: [kubeadm, reset, --force]}
  faults:
  - {id: once, on: {call: get nodes, node: cp2}, do: {refuse: {status: 503}}}
- name: etcd has a quorum
  timeout: 2m
  exec:
    nodes: cp1
    script: |
      for _ in {1..5}; do
        etcdctl --command-timeout 2s get probe -w json && exit
        sleep 1
      done
      # a member that is alone in its list leads
      if etcdctl endpoint status | grep 'no leader'; then echo 'the member is still in the list'; fi
    output: {lacks: [the member is still in the list], contains: [revision]}
- name: delete
  force: true
  delete: {}
