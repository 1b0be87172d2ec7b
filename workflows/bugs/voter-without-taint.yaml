# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# The kubelet of a joining control plane registers without a taint, and kubeadm adds it as its last step. If kubeadm ends before that, the
# node has an etcd voter and the cluster's CA key, becomes Ready, and accepts any pod.
version: 2
summary: kubeadm join ends before its last step, and the new control plane accepts ordinary pods
vars: {kubernetes: v1.36}
cluster:
  name: no-taint
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: the node is tainted, error: node-role.kubernetes.io/control-plane}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: killed, on: {call: patch nodes, node: cp2}, do: {kill: {what: kubeadm, nodes: cp2}}}
  expect:
    joins: {cp2: {fails: it was killed, residue: voter}}
    nodes: {ready: 2, within: 2m}
- name: the node is tainted
  exec:
    nodes: cp1
    script: |
      taints() { kubectl get node "${HOSTNAME%1}2" -o 'jsonpath={.spec.taints[*].key}'; }
      while taints | grep -q not-ready; do sleep 1; done
      echo "taints: $(taints)"
    output: {contains: [node-role.kubernetes.io/control-plane]}
- name: delete
  force: true
  delete: {}
