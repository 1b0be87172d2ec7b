title: max-learners differs between the members of etcd
about: A member with the lower limit panics when a second learner is added.
frequency: rare
endsIn: [member-not-started, api-server-not-ready, etcd-call-timed-out]
explains: [quorum-lost, member-down, outdated-initial-cluster]
ruledOutBy: [worker]
stops: api-server
signs:
- etcd: [failed to update; member unknown]
repair:
- set it on all members or on none. If the quorum is lost, begin again with one member, as `joinder explain recovery` shows
then: clean-up
reproduce: {run: bugs/some-max-learners}
