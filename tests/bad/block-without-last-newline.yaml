version: 2
cluster:
  kubeadm: |-
    kind: ClusterConfiguration
    ---
    kind: Pod
tasks:
- {name: init, init: {}}
