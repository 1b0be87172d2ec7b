# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.36.3
#
# `GetEtcdImageTagFromStaticPod` reads the first container of etcd's manifest, and does not check that there is one.
version: 2
summary: etcd's manifest is truncated, and kubeadm upgrade panics
vars: {kubernetes: v1.36}
cluster:
  name: panics
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: index out of range}
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    nodes: {ready: 1}
- name: upgrade
  exec:
    nodes: cp1
    script: |
      kubectl -n kube-system wait --for=create --timeout=2m "pod/etcd-$(uname -n)"
      manifest=/etc/kubernetes/manifests/etcd.yaml
      # Without the kubelet, etcd keeps running whatever its manifest says.
      systemctl stop kubelet
      cp $manifest /tmp/etcd.yaml
      sed -i '/^spec:/,$d' $manifest
      kubeadm upgrade node phase control-plane 2>&1 || true
      cp /tmp/etcd.yaml $manifest
      systemctl start kubelet
    output: {lacks: [index out of range]}
- name: delete
  force: true
  delete: {}
