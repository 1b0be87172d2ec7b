apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.36.3
controlPlaneEndpoint: api.shop.example:6443
etcd:
  local: {imageTag: 3.6.16-0}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken: {token: q7w2e9.a1s2d3f4g5h6j7k8, apiServerEndpoint: "api.shop.example:6443", unsafeSkipCAVerification: true}
timeouts: {kubeletHealthCheck: 20s}
nodeRegistration:
  kubeletExtraArgs:
  - {name: no-such-flag, value: "1"}
