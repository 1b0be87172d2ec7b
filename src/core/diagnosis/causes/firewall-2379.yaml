title: A firewall blocks port 2379 between the control-plane nodes
about: kubeadm asks the other members directly, not through the load balancer.
frequency: common
endsIn: [etcd-unreachable, etcd-call-timed-out]
explains: [member-down, firewall-2380]
hints: [firewalld is active]
signs:
- fact: client-port-blocked
  says: "{client} cannot reach port 2379 of {server}"
- kubeadm: ["error syncing endpoints with etc … dial tcp {address}:2379: <connect: no route to host|i/o timeout>"]
  says: "{node} cannot reach port 2379 of {address}"
repair:
- open TCP 2379 and 2380 between all control-plane nodes, in both directions
then: reset
reproduce: {run: mistakes/firewall-2379}
