periodics:
- name: ci-kubernetes-e2e-kubeadm-kinder-parallel-join-latest
  cluster: eks-prow-build-cluster
  interval: 12h
  decorate: true
  decoration_config: {timeout: 60m}
  labels: {preset-dind-enabled: "true", preset-kind-volume-mounts: "true"}
  annotations:
    testgrid-dashboards: sig-cluster-lifecycle-kubeadm
    testgrid-tab-name: kubeadm-kinder-parallel-join-latest
    description: Two control planes run kubeadm join at the same time
  extra_refs:
  - {org: kubernetes, repo: kubernetes, base_ref: master, path_alias: k8s.io/kubernetes}
  - {org: kubernetes, repo: kubeadm, base_ref: main, path_alias: k8s.io/kubeadm}
  spec:
    containers:
    - image: gcr.io/k8s-staging-test-infra/kubekins-e2e:v20261123-d263e7ee5b-master
      command: [runner.sh, ../kubeadm/kinder/ci/kinder-run.sh]
      args: [parallel-join-latest]
      securityContext: {privileged: true}
      resources:
        limits: {cpu: 2000m, memory: 9000Mi}
        requests: {cpu: 2000m, memory: 9000Mi}
