apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
networking: {dnsDomain: distributed.test}
controlPlaneEndpoint: api.distributed.test:6443
