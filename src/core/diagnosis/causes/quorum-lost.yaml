title: etcd has lost its quorum
about: Half of the voters or more are down, so no API server works. With two voters, losing one is enough.
frequency: occasional
endsIn: [api-silent, api-refused, etcd-unreachable, etcd-call-timed-out, cluster-api-member-unhealthy]
# An API server that starts without etcd cannot read its RBAC rules, so it forbids everything.
explains: [member-down, api-server-down, wrong-endpoint, admin-forbidden, cluster-info-forbidden]
ruledOutBy: [member-cut-off]
hints: [is starting a new election]
stops: api-server
signs:
- fact: no-leader
- with: ["<is not healthy:|,|[> etcdserver: no leader", "etcdserver: no leader |"]
  lastResort: true
repair:
- start the other control-plane nodes again, or let them reach each other. If their data is gone, begin again with one member, as `joinder explain recovery` shows
then: clean-up
reproduce: {run: mistakes/quorum-lost}
