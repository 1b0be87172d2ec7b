title: etcd already has a member with this node's address
about: An earlier join has left that member. Before 1.29.10, 1.30.6 and 1.31.2, kubeadm also fails in this way if etcd's response to its own request is lost.
frequency: rare
commands: [join]
signs:
- kubeadm: ["etcdserver: Peer URLs already exists"]
repair:
- if another node has this address, give this one its own. Otherwise that member must leave etcd first
- if the others have no quorum without it, as with two voters, follow "Begin again with one member" in `joinder explain recovery`
then: clean-up
