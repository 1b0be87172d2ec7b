title: The address or port that the node uses leads to no API server
about: The join command or `controlPlaneEndpoint` has a mistake, or the load balancer has no working backend.
frequency: common
endsIn: [init-endpoint-silent, api-refused, api-silent]
explains: [endpoint-unreachable]
stops: discovery
signs:
- fact: cluster-info-names-other-server
  says: The ConfigMap cluster-info sends {node} to {old_server}, which is not the cluster's endpoint
  repair:
  - |
    set `server` to https://{configured}, and wait a few seconds for the new signature:
    kubectl -n kube-public edit configmap cluster-info
- fact: endpoint-leads-nowhere
- kubeadm: ["configmaps/<cluster-info|kubeadm-config> … dial tcp <127.0.0.1|[::1]>:{port}: connect: connection refused"]
  says: The endpoint leads {node} to itself, where nothing listens on port {port}
  repair:
  - if the join command has this address, correct it. Otherwise correct `server` with `kubectl -n kube-public edit configmap cluster-info`
  - if a proxy on {node} is meant to listen there, start it
repair:
- correct the address in the join command, or let the load balancer or the name lead to a working control-plane node
- if the error has an outdated address that is not in the join command, correct `server` with `kubectl -n kube-public edit configmap cluster-info`
then: join
reproduce: {run: mistakes/wrong-endpoint}
