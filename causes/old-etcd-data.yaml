title: etcd on the node has the data of a removed member or of another cluster
about: The preflight check of its data folder was ignored.
frequency: occasional
endsIn: [member-not-started, api-server-not-ready]
signs:
- symptom: member-not-started
  fact: old-etcd-data
- etcd: [cluster ID mismatch, data-dir used by this member must be removed]
  unless: ["status: member {member} not found"]
- fact: several-leaders
  says: The members of etcd are not one cluster
repair:
- after the reset below, check that etcd's data folder on {node} has no `member`, and move it away if it has
then: clean-up
reproduce: {run: mistakes/old-etcd-data}
