- name: ci-kubernetes-e2e-kubeadm-kinder-parallel-join-{{ dashVer .KubernetesVersion }}
  cluster: eks-prow-build-cluster
  interval: {{ .JobInterval }}
  decorate: true
  decoration_config: {timeout: 60m}
  labels: {preset-dind-enabled: "true", preset-kind-volume-mounts: "true"}
  annotations:
    description: "OWNER: sig-cluster-lifecycle (kinder); two control-plane nodes run kubeadm join at the same time"
    testgrid-dashboards: sig-cluster-lifecycle-kubeadm
    testgrid-tab-name: kubeadm-kinder-parallel-join-{{ dashVer .KubernetesVersion }}
    testgrid-alert-email: sig-cluster-lifecycle-kubeadm-alerts@kubernetes.io
{{ .AlertAnnotations }}
  extra_refs:
  - {org: kubernetes, repo: kubernetes, base_ref: {{ branchFor .KubernetesVersion }}, path_alias: k8s.io/kubernetes}
  - {org: kubernetes, repo: kubeadm, base_ref: main, path_alias: k8s.io/kubeadm}
  spec:
    containers:
    - image: gcr.io/k8s-staging-test-infra/kubekins-e2e:{{ .TestInfraImage }}-{{ imageVer .KubernetesVersion }}
      command: [runner.sh, ../kubeadm/kinder/ci/kinder-run.sh]
      args:
      - {{ .WorkflowFile }}
      securityContext: {privileged: true}
      resources:
        limits: {cpu: 2000m, memory: 9000Mi}
        requests: {cpu: 2000m, memory: 9000Mi}
