title: A member of etcd has localhost as its peer URL
about: That works while it is alone. It comes from a restore without `--initial-advertise-peer-urls`, or from a very old cluster.
frequency: rare
endsIn: [member-not-started, peers-unreachable]
explains: [outdated-initial-cluster, member-down, firewall-2380]
signs:
- fact: loopback-peer-url
- kubeadm: ["Updated etcd member list … <//localhost|//127.0.0.1>:2380"]
- etcd: ["<failed to|could not> get cluster response … <//localhost|//127.0.0.1>:2380/members"]
repair:
- give that member its node's address as its peer URL
procedure:
- |
  on that member's node, with the node's ADDRESS:
  etcdctl member update {voter} --peer-urls=https://ADDRESS:2380
then: clean-up
reproduce: {run: mistakes/wrong-peer-url}
