title: kubeadm cannot parse the configuration that is stored in the cluster
about: The API server accepts any text in the ConfigMap kubeadm-config, so a mistake only shows at the next join or upgrade.
frequency: rare
commands: [join, upgrade]
explains: [invalid-arguments]
signs:
- kubeadm: ["failed to decode cluster configuration data", "FATAL: could not decode configuration"]
repair:
- |
  correct the field or the line that the error names:
  kubectl -n kube-system edit configmap kubeadm-config
then: join
