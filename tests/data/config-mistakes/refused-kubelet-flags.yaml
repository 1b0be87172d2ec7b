apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration:
  kubeletExtraArgs:
  - {name: pod-infra-container-image, value: "registry.k8s.io/pause:3.9"}
  - {name: cloud-provider, value: aws}
