version: 1
summary: |
  Two control-plane nodes join at the same time, with the {{ .KubernetesVersion }} version of kubeadm and Kubernetes.
  Its Prow job is in {{ .TargetFile }} of kubernetes/test-infra.
vars:
  kubernetesVersion: "\{\{ resolve `ci/{{ ciLabelFor .KubernetesVersion }}` \}\}"
tasks:
- import: parallel-join-tasks.yaml
