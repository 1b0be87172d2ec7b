version: 2
cluster:
  controlPlanes: 3
  kubeadm: "{kind: ClusterConfiguration, networking: {podSubnet: 172.29.0.0/23}}"
tasks: [{name: init, init: {}}]
