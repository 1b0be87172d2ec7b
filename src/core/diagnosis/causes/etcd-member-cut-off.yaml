title: One member of etcd reaches no leader, while the others have a quorum
about: Only the API server on its node is affected.
frequency: rare
endsIn: [etcd-unreachable, api-silent]
stops: api-server
signs:
- fact: member-cut-off
  says: The etcd member {voter} reaches no leader, while the others have a quorum
repair:
- check TCP 2380 between its node and the others, its clock, and its peer certificate. It catches up by itself; restore nothing
then: nothing
