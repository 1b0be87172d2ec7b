apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlplaneEndpoint: api.example.test:6443
