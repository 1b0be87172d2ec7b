# yaml-language-server: $schema=../../schema/workflow.v2.json
# With Cluster API 1.13.1 it fails for an upgrade across the fix of kubernetes/kubeadm#3310, and with 1.13.2 it passes:
#   joinder run capi/upgrade --case maxSurge=1 --var kubernetes=v1.36.0 --var to=v1.36.3 --var clusterApi=v1.13.1
version: 2
summary: Cluster API upgrades three control-plane nodes by replacing them, with and without an additional one, while clients write
matrix: {maxSurge: [1, 0]}
vars:
  clusterApi: v1.14.2
  kubernetes: v1.36
  to: v1.37
cluster:
  name: capi-upgrade
  kubernetes: "{{ .vars.kubernetes }}"
  loadBalancer: true
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: three
  timeout: 10m
  capi: {replicas: 3, parallel: true}
- name: upgrade
  timeout: 12m
  capi: {kubernetes: "{{ .vars.to }}", maxSurge: "{{ .vars.maxSurge }}"}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    nodes: {ready: 3}
    lostWrites: {max: 0}
- name: each kubelet has the new version
  exec:
    nodes: control-planes
    script: kubelet --version
    output: {contains: ["Kubernetes {{ .vars.to }}"]}
- name: delete
  force: true
  delete: {}
