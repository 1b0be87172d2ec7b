title: Something other than this cluster's API server responds at the endpoint
about: A load balancer must pass TCP through. One that terminates TLS, or leads to another port or cluster, breaks the join.
frequency: occasional
endsIn: [init-endpoint-silent, api-silent]
stops: discovery
signs:
- kubeadm:
  - "configmaps/<cluster-info|kubeadm-config> … <server gave HTTP response to HTTPS client|first record does not look like a TLS handshake>"
- kubeadm: ["configmaps/<cluster-info|kubeadm-config> … x509: certificate signed by unknown authority"]
  says: The server at the endpoint has a certificate from a CA that {node} does not trust
  repair:
  - check the address and port in the join command, and let the load balancer forward plain TCP to the API servers of this cluster
  - if it is this cluster's API server, compare the issuer of its certificate with the CA in the ConfigMap cluster-info
repair:
- check the address and port in the join command, and let the load balancer forward plain TCP to the API servers of this cluster
then: join
reproduce: {run: mistakes/endpoint-not-api-server}
