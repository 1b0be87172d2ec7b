title: The joining node holds the virtual address before its API server runs
about: keepalived or kube-vip has given the address to the node, so kubeadm's requests never leave it.
frequency: occasional
endsIn: [api-refused]
explains: [wrong-endpoint]
commands: [join]
signs:
- fact: endpoint-held-by-node
  says: "{node} itself has the address of the endpoint {endpoint}, but no API server yet"
repair:
- remove the address from {node} unless it is that machine's own, and start keepalived or kube-vip there only after the join
then: join
reproduce: {run: mistakes/virtual-address-too-early}
