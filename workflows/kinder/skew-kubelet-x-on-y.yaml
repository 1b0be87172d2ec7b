version: 1
summary: |
  Kubelets are older than the control plane and kubeadm, as while a cluster is upgraded.
vars:
  kubernetesVersion: v1.36
  # an empty name means the image of the version
  image: ""
  clusterName: kinder-kubelet-xony
  kubeadmImage: ""
  kubeadmVersion: v1.36
  kubeletImage: ""
  kubeletVersion: v1.34
tasks:
- import: skew-x-on-y.yaml
