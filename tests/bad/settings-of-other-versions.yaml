version: 2
cluster:
  kubernetes: v1.30
  kubeadm: |
    kind: ClusterConfiguration
    dns: {disabled: true}
tasks:
- {name: init, init: {}}
