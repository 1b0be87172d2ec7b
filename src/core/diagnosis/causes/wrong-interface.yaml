title: A control-plane node advertises the address of the wrong interface
about: kubeadm takes the interface with the default route; with Vagrant that is 10.0.2.15 on every machine. The kubelet's `--node-ip` does not change that.
frequency: common
endsIn: [member-not-started, etcd-unreachable, api-refused, api-silent, peers-unreachable]
explains: [firewall-2379, firewall-2380, member-down, endpoint-unreachable]
hints: [serving cert is signed for DNS names … 10.0.2.15]
signs:
- etcd: ["rejected connection … tls: {address} does not match any of DNSNames"]
  says: An etcd member connects from {address}, which is not in its peer certificate
  repair:
  - if the control-plane nodes advertise addresses in different networks, give each its address in the common one with `--apiserver-advertise-address`
  - otherwise let that node connect from the address that it advertises, or add {address} to its certificate
- fact: nat-peer-url
  says: &nat A control-plane node advertises 10.0.2.15, which VirtualBox gives to every machine
- kubeadm:
  - "dial tcp 10.0.2.15:{port}: connect: connection refused"
  - "<failed to dial endpoint|etcd endpoints read from pods:> https://10.0.2.15:2379"
  # In a cloud it is an ordinary address, and a node always reaches its own.
  unless: [10-0-2-15, "[<upgrade|reset|init>", "10.0.<0|1|3|4|5|6|7|8|9>.", ".<internal|amazonaws.com|cloudapp.|oraclevcn.com>"]
  says: *nat
repair:
- give each control-plane node its address in the common network with `--apiserver-advertise-address`; the first one needs it too
procedure:
- give each control-plane node its address in the common network with `--apiserver-advertise-address`
- "if the first one has the wrong address, creating the cluster again is simplest, but discards all its data: do that only if it is still empty. Otherwise save a backup, and change the address in its certificates, manifests and peer URL"
then: clean-up
reproduce: {run: mistakes/second-interface}
