version: 2
cluster:
  kubeadm: "{kind: ClusterConfiguration, networking: {podSubnet: 172.29.0.0/23}}"
tasks:
- {name: init, init: {}}
- {name: grow, scale: {workers: 2}}
