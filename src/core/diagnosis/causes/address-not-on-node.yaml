title: The node advertises an address that it does not have
about: Such as the virtual address, a public one behind NAT, or another node's from a copied file.
frequency: occasional
endsIn: [member-not-started, api-server-not-ready]
explains: [etcd-address-of-one-node, api-server-address-of-one-node]
ruledOutBy: [worker, own-learner-started]
stops: api-server
signs:
- fact: foreign-advertised-address
  says: "{node} advertises {address}, which none of its interfaces has"
- fact: advertises-endpoint
  says: The joining node is told to advertise {address}, which is the endpoint's address and not its own
repair:
- set `--apiserver-advertise-address` to an address that `ip address` shows on {node}
then: clean-up
reproduce: {run: mistakes/address-not-on-node}
