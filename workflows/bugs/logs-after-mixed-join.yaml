# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3310
# good: kubernetes v1.36.3
# bad: kubernetes v1.35.4
#
# The version is that of the cluster; the second control-plane node has kubeadm 1.36.3. Since 1.35.5 and 1.36.1, the certificate with which an
# API server calls kubelets has no group, and a ClusterRoleBinding gives it the permission. Only `init` and `upgrade apply` create that binding,
# so an older cluster lacks it. The workaround: upgrade the cluster before a newer node joins.
version: 2
summary: A newer control-plane node joins an older cluster, and its API server cannot serve kubectl logs
vars: {kubernetes: v1.35.4}
cluster:
  name: mixed-logs
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  endpoint: first-node
  versions: [{nodes: cp2, kubernetes: v1.36.3}]
knownBad:
- kubeadm: {"1.35": "<1.35.5", "1.36": "<1.36.1"}
  issue: kubernetes/kubeadm#3310
  fails: {step: logs, error: user=kube-apiserver-kubelet-client}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    nodes: {ready: 2}
- name: logs
  timeout: 1m
  exec:
    nodes: cp2
    script: |
      kubectl --server https://127.0.0.1:6443 --namespace kube-system logs daemonset/kube-proxy --tail 1
    output: {lacks: [user=kube-apiserver-kubelet-client]}
- name: delete
  force: true
  delete: {}
