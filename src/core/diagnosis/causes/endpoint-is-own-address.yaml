title: The cluster's endpoint is the joining node's own address
about: The cluster was created with the address of its first node as `controlPlaneEndpoint`, and that node has since been reset.
frequency: rare
endsIn: [api-refused]
explains: [wrong-endpoint]
commands: [join]
signs:
- fact: endpoint-is-own-address
  says: The cluster's endpoint {endpoint} is the address of {node} itself, which has no API server yet
repair:
- |
  point `controlPlaneEndpoint` at a load balancer or a working node:
  kubectl -n kube-system edit configmap kubeadm-config
- do the same for `server` in the ConfigMaps cluster-info and kube-proxy, and in each node's kubeconfigs
then: reset
