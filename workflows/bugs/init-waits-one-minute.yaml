# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.36.3
#
# `controlPlaneComponentHealthCheck` gives the API server four minutes. But before that wait begins, `runWaitControlPlanePhase`
# creates the administrators' ClusterRoleBinding, and gives up after `kubernetesAPICall`, which is one minute.
version: 2
summary: The first API server needs 90 seconds, and kubeadm init gives up after one minute instead of four
vars: {kubernetes: v1.36}
cluster:
  name: one-minute
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.1", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: init, error: unable to create ClusterRoleBinding}
tasks:
- name: create
  create: {}
- name: hold the API server back
  exec:
    nodes: cp1
    script: |
      iptables -I INPUT -p tcp --dport 6443 -d {{ .cluster.cp1.address }} -j REJECT
      systemd-run sh -c '
        until [ -e /var/lib/kubelet/config.yaml ]; do sleep 1; done
        sleep 90
        iptables -D INPUT -p tcp --dport 6443 -d {{ .cluster.cp1.address }} -j REJECT'
- name: init
  timeout: 6m
  init: {}
- name: delete
  force: true
  delete: {}
