title: etcd exits because its version is incompatible with its flags or the cluster
about: Since 1.36 kubeadm passes flags that need etcd 3.6, and etcd 3.7 has no `experimental-` flags.
frequency: rare
endsIn: [member-not-started, upgraded-pod-down]
ruledOutBy: [worker, own-learner-started]
stops: api-server
signs:
- symptom: member-not-started
  etcd: ["flag provided but not defined: {flag}"]
  says: etcd on {node} exits, because it has no flag {flag}
- etcd: ["flag provided but not defined: -<feature-gates|experimental->", incompatible with current running cluster, invalid downgrade; server version is lower, cluster cannot be downgraded]
- fact: etcd-too-old
- symptom: upgraded-pod-down
  etcd: ["flag provided but not defined: {flag}"]
  says: etcd on {node} exits, because it has no flag {flag}
repair:
- |
  correct `etcd.local.extraArgs` or `imageTag`; in a running cluster:
  kubectl -n kube-system edit configmap kubeadm-config
then: clean-up
reproduce: {run: mistakes/etcd-flag}
