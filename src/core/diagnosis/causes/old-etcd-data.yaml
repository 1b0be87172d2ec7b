title: etcd on the node has the data of a removed member or of another cluster
about: The preflight check of its data directory was ignored.
frequency: occasional
endsIn: [member-not-started, api-server-not-ready, foreign-peer]
ruledOutBy: [worker, own-learner-started, learner-of-working-node]
stops: api-server
signs:
- symptom: member-not-started
  fact: old-etcd-data
- etcd: [cluster ID mismatch]
  needsFailure: true
  unless: ["status: member {member} not found"]
- etcd: [data-dir used by this member must be removed]
  until: [published local member]
  unless: ["status: member {member} not found"]
- fact: several-leaders
  says: The members of etcd are not one cluster
repair:
- find out whose data it is, by the member lists of all control-plane nodes. The node can only join with an empty data directory
removes: old-etcd-data
then: clean-up
reproduce: {run: mistakes/old-etcd-data}
