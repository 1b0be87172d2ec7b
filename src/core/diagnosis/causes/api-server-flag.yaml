title: The API server exits because of a flag that it does not accept
about: The ClusterConfiguration has one that this version has removed, such as `cloud-provider` in 1.33.
frequency: occasional
endsIn: [api-refused, api-server-not-ready, upgraded-pod-down]
ruledOutBy: [worker]
hints: [static Pod hash for component kube-apiserver, kube-apiserver check failed … connection refused]
stops: api-server
signs:
- symptom: api-server-not-ready
  apiServer: ["Error: unknown flag: {flag}"]
  says: A component of the control plane exits, because it has no flag {flag}
- apiServer: ["Error: unknown flag: --<cloud-provider|cloud-config|insecure-port>"]
- apiServer: ["enable-admission-plugins plugin {plugin} is unknown", "for \"--feature-gates\" flag: <unrecognized feature gate|cannot set feature gate>"]
- fact: removed-api-server-flag
- symptom: upgraded-pod-down
  apiServer: ["Error: unknown flag: {flag}"]
  says: A component of the control plane exits, because it has no flag {flag}
repair:
- |
  remove it from `extraArgs`; in a running cluster:
  kubectl -n kube-system edit configmap kubeadm-config
then: clean-up
reproduce: {run: mistakes/api-server-flag}
