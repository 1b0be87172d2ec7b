title: The node cannot resolve the endpoint's name
about: The name must be in DNS, or in `/etc/hosts` of every node.
frequency: occasional
endsIn: [init-endpoint-silent, api-silent]
stops: discovery
signs:
- kubeadm: ["configmaps/<cluster-info|kubeadm-config> … dial tcp: lookup {host}"]
  says: "{node} cannot resolve the name {host}"
repair:
- add {host} to DNS, or to `/etc/hosts` of {node}
then: join
reproduce: {run: mistakes/endpoint-name-unknown}
