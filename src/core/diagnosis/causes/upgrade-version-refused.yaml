title: kubeadm does not upgrade between these versions
about: It goes one minor version at a time, up to its own version, and only if no kubelet is too old.
frequency: common
signs:
- kubeadm: ["Specified version to upgrade to {version} is <higher|at least one minor release higher> than the kubeadm"]
  says: The target {version} is newer than kubeadm itself
- kubeadm: ["kubeadm can <upgrade|downgrade> only {count} minor version at a time"]
  says: The target is more than one minor version away from the cluster
- kubeadm: [There are kubelets in this cluster that are too old]
  says: Some kubelets are too old for the target version
- kubeadm: [can only be used to upgrade to Kubernetes version, is equal to or lower than the minimum supported version, is an unstable version and such upgrades]
repair:
- choose a release of the same or the next minor version, and install exactly that kubeadm. If kubelets are too old, upgrade them first
then: join
