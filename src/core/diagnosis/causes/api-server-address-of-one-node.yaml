title: All API servers are given the address of one node
about: The ClusterConfiguration applies to every control-plane node.
frequency: rare
endsIn: [api-server-not-ready, upgraded-pod-down]
ruledOutBy: [worker]
stops: api-server
signs:
- apiServer: ["failed to create listener: failed to listen on {address}: listen … bind: cannot assign requested address"]
  says: The API server on {node} is told to listen on {address}, which is not an address of that node
- fact: api-server-flag-of-one-node
- fact: setting-of-one-node
  says: A component of all nodes is given the address or the identity of one node
  repair:
  - remove that setting, or set it for each node with a patch
repair:
- |
  remove `bind-address` and `advertise-address` from `apiServer.extraArgs`; in a running cluster:
  kubectl -n kube-system edit configmap kubeadm-config
then: clean-up
reproduce: {run: mistakes/api-server-address-of-one-node}
