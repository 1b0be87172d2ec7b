
- name: parallel-join
  testInfraJobSpec:
    targetFile: kubeadm-kinder-parallel-join.yaml
    template: ./templates/testinfra/kubeadm-kinder-parallel-join.yaml
  kinderWorkflowSpec:
    targetFile: parallel-join-{{ .KubernetesVersion }}.yaml
    template: ./templates/workflows/parallel-join.yaml
    additionalFiles:
    - ./templates/workflows/parallel-join-tasks.yaml
  jobs:
  - kubernetesVersion: latest
