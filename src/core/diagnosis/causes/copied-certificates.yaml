title: The node has certificates of another node or of an earlier cluster
about: Only the CAs and `sa.*` may be copied. kubeadm issues all others for each node, but keeps those that it finds.
frequency: occasional
signs:
- kubeadm:
  - "certificate {name} is invalid: x509: certificate is valid for"
  - "certificate {name} is invalid: x509: certificate is not valid for any names"
  - is not signed by corresponding CA
  - certificate {name} not signed by CA certificate
  - exists already but has got the wrong <CA cert|API Server URL>
repair:
- do not copy more than `ca.*`, `sa.*`, `front-proxy-ca.*` and `etcd/ca.*`, or use `--certificate-key`
then: reset
reproduce: {run: mistakes/copied-certificates}
