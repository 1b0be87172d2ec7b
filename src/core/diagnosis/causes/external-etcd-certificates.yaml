title: The client certificates for the external etcd did not reach the node
about: "`upload-certs` only includes them if it is given the cluster's configuration."
frequency: occasional
explains: [external-etcd-unreachable]
signs:
- kubeadm:
  - "the Secret does not include the required certificate or key - name: external-etcd"
  - "[ERROR ExternalEtcdClientCertificates]"
  - couldn't load external etcd's
repair:
- |
  on a working control-plane node, get a new key with the cluster's configuration:
  kubeadm init phase upload-certs --upload-certs --config FILE
then: reset
# No workflow reproduces it: joinder gives each control-plane node these certificates.
