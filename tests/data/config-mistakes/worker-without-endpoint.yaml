apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.4
etcd:
  local: {imageTag: 3.5.16-0}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken: {token: q7w2e9.a1s2d3f4g5h6j7k8, apiServerEndpoint: "api.shop.example:6443", unsafeSkipCAVerification: true}
nodeRegistration:
  kubeletExtraArgs:
  - {name: no-such-flag, value: "1"}
