title: A firewall blocks port 2380 between the control-plane nodes
about: kubeadm adds the member through port 2379. The member then needs port 2380 to start.
frequency: common
endsIn: [member-not-started, peers-unreachable]
hints: [firewalld is active]
signs:
- fact: peer-port-blocked
  says: "{client} cannot reach port 2380 of {server}"
- etcd:
  - "<failed to|could not> get cluster response … dial tcp {address}:2380: <i/o timeout|connect: no route to host|connect: connection timed out>"
  - "<failed to|could not> get cluster response … https://{address}:2380/members … <Client.Timeout exceeded|context deadline exceeded>"
  until: [published local member]
  says: etcd on {node} cannot reach port 2380 of {address}
repair:
- open TCP 2380 between all control-plane nodes, in both directions
then: clean-up
reproduce: {run: mistakes/firewall-2380}
