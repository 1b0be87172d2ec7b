title: The API server's certificate lacks the name or address that the node uses
about: The certificate has the `controlPlaneEndpoint`, the node's own addresses, and `apiServer.certSANs`.
frequency: occasional
signs:
- kubeadm:
  - "configmaps/<cluster-info|kubeadm-config> … x509: certificate is valid for … , not {host}"
  says: The API server's certificate is not valid for {host}
repair:
- join through the cluster's `controlPlaneEndpoint`. Or add {host} to `apiServer.certSANs`, and on each control plane delete `pki/apiserver.*` and run `kubeadm init phase certs apiserver --config FILE`
then: join
reproduce: {run: mistakes/endpoint-not-in-certificate}
