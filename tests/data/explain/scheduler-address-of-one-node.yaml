apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
controlPlaneEndpoint: 192.0.2.10:6443
scheduler:
  extraArgs: {bind-address: 192.0.2.11}
