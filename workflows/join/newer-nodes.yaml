# yaml-language-server: $schema=../../schema/workflow.v2.json
# Cluster API upgrades like this: it never runs `kubeadm upgrade`, but joins new machines to the old cluster.
# So a new kubeadm must not rely on an object that only its own `init` or `upgrade` creates.
version: 2
summary: A control-plane node and a worker with the next version of kubeadm and the kubelet join
vars: {kubernetes: v1.36, to: v1.37}
cluster:
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  workers: 1
  versions:
  - {nodes: [cp2, workers], kubernetes: "{{ .vars.to }}"}
knownBad:
# The versions are those of the cluster. The bug only shows if the new nodes have its fix.
- kubeadm: {"1.32": ">=1.32.0", "1.33": "<1.33.12", "1.34": "<1.34.8", "1.35": "<1.35.5", "1.36": "<1.36.1"}
  issue: kubernetes/kubeadm#3310
  fails: {step: join, error: Forbidden (user=kube-apiserver-kubelet-client}
  strict: false
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 6m
  join: {}
  expect:
    members: {voters: 2, learners: 0}
    nodes: {ready: 3}
- name: delete
  force: true
  delete: {}
