# yaml-language-server: $schema=../../schema/workflow.v2.json
# kubeadm 1.36 does not know the CoreDNS of 1.37, so its checks fail. If they are ignored, it replaces the control plane, and then ends with the
# same error. It never installs an older etcd, so the old API server works with the newer etcd.
version: 2
summary: Kubernetes goes back by a minor version, and the newer etcd stays
cluster:
  name: downgrade
  kubernetes: v1.37
  kubeadm: |
    kind: UpgradeConfiguration
    apply: {ignorePreflightErrors: [all]}
    plan: {ignorePreflightErrors: [all]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: note the version of etcd
  exec:
    nodes: first
    script: etcdctl endpoint status -w json | jq -er '.[0].Status.version' | tee /root/etcd-version-before
- name: back
  timeout: 20m
  upgrade: {to: v1.36, fails: start version}
- name: the cluster works
  expect:
    members: {voters: 1, learners: 0, started: 1}
    lostWrites: {max: 0}
    progress: {within: 3m}
- name: the API server is the old one
  exec:
    nodes: first
    script: kubectl version
    output: {contains: ['Server Version: v1.36']}
- name: etcd is still the newer one
  exec:
    nodes: first
    script: etcdctl endpoint status -w json | jq -er '.[0].Status.version' | diff /root/etcd-version-before -
- name: delete
  force: true
  delete: {}
