title: kubeadm cannot use the external etcd
about: The preflight check asks each of `etcd.external.endpoints` for its version.
frequency: occasional
signs:
- kubeadm: ["[ERROR ExternalEtcdVersion]: this version of kubeadm only supports external etcd version"]
  says: The external etcd is too old for this kubeadm
- kubeadm: ["[ERROR ExternalEtcdVersion]"]
repair:
- check that each of `etcd.external.endpoints` runs a supported version, is reachable from {node}, and has its address in its certificate
then: join
