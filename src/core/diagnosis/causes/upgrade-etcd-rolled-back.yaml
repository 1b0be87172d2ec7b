title: kubeadm has rolled etcd's data back during an upgrade
about: It replaces the files while etcd runs, which [can lose acknowledged writes](findings/kubeadm-etcd-rollback.md).
frequency: rare
explains: [upgrade-pod-unchanged, member-lost-data, member-down, etcd-no-space, etcd-interrupted, quorum-lost, certificates-expired]
signs:
- kubeadm: [Rolling back etcd data, fatal error <rolling back|upgrading> local etcd cluster]
repair:
- "restart nothing, and do not repeat the upgrade yet: if this etcd still runs, it has the current data"
- follow `joinder explain etcd-rollback`
then: nothing
reproduce: {run: bugs/rollback-when-full}
