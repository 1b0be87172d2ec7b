title: kubeadm or the kubelet on the node is incompatible with the cluster's version
about: A node should join with the minor version that has created the cluster, or has last upgraded it.
frequency: common
explains: [invalid-arguments, kubeadm-config-forbidden, stored-configuration-invalid]
signs:
- kubeadm:
  - "only supports deploying clusters with the control plane version … Current version: {version}"
  - this version of kubeadm only supports deploying clusters with the control plane version
  - "[ERROR KubeletVersion]: <the kubelet version is higher|Kubelet version>"
  - configmaps "kubelet-config-1.{minor}" <is forbidden|not found>
  - no kind "ClusterConfiguration" is registered for version
  - "failed to decode cluster configuration data: no kind"
  - "unable to fetch the kubeadm-config ConfigMap … your configuration file uses an old API spec"
repair:
- install kubeadm and the kubelet in the version that `kubectl version` shows for the server. For an upgrade, kubeadm and the target may only be one minor version newer
then: reset
reproduce: {run: mistakes/version-skew}
