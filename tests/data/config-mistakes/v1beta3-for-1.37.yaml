apiVersion: kubeadm.k8s.io/v1beta3
kind: ClusterConfiguration
kubernetesVersion: v1.37.0
controlPlaneEndpoint: api.shop.example:6443
