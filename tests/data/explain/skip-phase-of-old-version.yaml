apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.31.4
controlPlaneEndpoint: 192.0.2.10:6443
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  file: {kubeConfigPath: /etc/kubernetes/discovery.conf}
controlPlane:
  certificateKey: "1111111111111111111111111111111111111111111111111111111111111111"
skipPhases: [control-plane-join/etcd]
