title: A peer's member list has only that peer, so this member is not in its cluster
about: The peer was restored or has started a new cluster, or this member was never added. [An interrupted reset](findings/kubeadm-reset-empty-cluster.md) or rollback starts such a cluster, without any data.
frequency: rare
endsIn: [foreign-peer, member-not-started]
explains: [outdated-initial-cluster]
ruledOutBy: [member-added]
signs:
- etcd: ["error validating peerURLs … RemovedMemberIDs … member count is unequal"]
  unless: ["]}} &"]
  until: [published local member]
repair:
- delete nothing; compare the member list and the revision on all control-plane nodes, and save a backup of the cluster that has your data
procedure:
- "delete nothing; on each control-plane node, compare `etcdctl member list` and the revision in `etcdctl endpoint status -w fields`. A member with a very low revision has started empty: take its API server out of the load balancer"
- save a backup of the cluster that has your data, and replace the other nodes as `joinder explain recovery` shows
then: nothing
