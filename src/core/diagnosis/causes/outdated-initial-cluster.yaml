title: The member list has changed between adding the new member and its start
about: Two nodes have joined at the same time, which `max-learners` above 1 allows.
frequency: rare
endsIn: [member-not-started]
ruledOutBy: [own-learner-started]
signs:
- etcd: [member count is unequal]
  until: [published local member]
  says: The `--initial-cluster` of etcd on {node} differs from the member list
- fact: several-learners-allowed
  lastResort: true
  says: With `max-learners` above 1, a node that joins at the same time as another can get an outdated member list
repair:
- let one node join at a time, keep etcd's default of one learner, and do not set `initial-cluster` in `extraArgs`
then: clean-up
reproduce: {run: bugs/frozen-initial-cluster}
