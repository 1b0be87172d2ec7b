title: A member of etcd is down, or is gone and still in the member list
about: Usually a control-plane node was deleted or reinstalled without `etcdctl member remove`; that may be the same machine that is joining now. Before 1.34.8, 1.35.5 or 1.36.1, kubeadm needs all members to be healthy; newer versions need more than half.
frequency: common
endsIn: [member-change-refused, etcd-unreachable, etcd-call-timed-out, upgraded-pod-down, cluster-api-member-unhealthy]
ruledOutBy: [member-found-healthy]
signs:
- kubeadm:
  - "etcd cluster is not healthy … <failed to dial endpoint|the status of member> https://{address}:2379"
  - "etcd cluster is not healthy … dial tcp {address}:2379"
  says: &down The etcd member at {address} is in the member list, but does not respond
- kubeadm: ["Failed to get etcd status for https://{address}:2379"]
  unless: [Announced new etcd member, attempting to see if all cluster endpoints]
  says: *down
- kubeadm:
  - "manifest file: etcdserver: re-configuration failed due to not enough started members"
  - "etcdserver: re-configuration failed due to not enough started members error creating local etcd"
- fact: voter-down
- fact: unstarted-voter
  says: The voter {voter} is in etcd's member list, but has never started
- with: ["Failed to get the status of endpoint https://{address}:2379", "https://{address}:2379 is unhealthy: failed to commit proposal: context deadline exceeded"]
  lastResort: true
  says: The etcd member at {address} does not respond
repair:
- if that member has the address of a node that was reset or reinstalled, such as the joining one, its data is gone, and it must be removed from etcd. Otherwise start that member again. If it runs, open TCP 2379 and 2380 between all control-plane nodes
removes: dead-voter
then: reset
reproduce: {run: mistakes/member-down}
