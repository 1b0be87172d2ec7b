title: The node's packets do not arrive at the endpoint
about: A firewall or security group drops them, or the address is one that this node has no route to.
frequency: common
endsIn: [init-endpoint-silent, api-silent, api-refused]
hints: [firewalld is active]
stops: discovery
signs:
- fact: endpoint-blocked
  says: "{node} cannot reach the endpoint {endpoint}, but other nodes can"
- kubeadm:
  - "configmaps/<cluster-info|kubeadm-config> … dial tcp {endpoint}: <i/o timeout|connect: no route to host|connect: network is unreachable|connect: connection timed out|connect: permission denied|getsockopt: no route to host>"
  says: "{node} cannot reach {endpoint}: a firewall blocks it, or no reachable machine has that address"
- kubeadm:
  - "https://{endpoint}/api/v1/namespaces/<kube-public/configmaps/cluster-info|kube-system/configmaps/kubeadm-config> … request canceled while waiting for connection"
  unless: ["[WARNING HTTPProxy]", TLS handshake timeout]
  says: "{node} cannot complete a connection to {endpoint}: packets are dropped, or nothing responds at that address"
  repair:
  - check the firewalls and security groups between {node} and {endpoint}, and the MTU of that path
  - &other-address |
    if a join has a wrong address that is not in its command, correct it:
    kubectl -n kube-public edit configmap cluster-info
repair:
- check the route from {node} to {endpoint} with `ip route get`, and the firewalls and security groups on the way
- *other-address
then: join
reproduce: {run: mistakes/endpoint-unreachable}
