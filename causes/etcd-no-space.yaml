title: etcd's database has reached its size limit
about: etcd then raises the alarm NOSPACE, and only allows reading and deleting. See [etcd's guide](https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota).
frequency: occasional
endsIn: [etcd-unreachable, api-server-not-ready, api-silent]
explains: [member-down]
signs:
- with: ["alarm:NOSPACE", "Active Alarm(s): NOSPACE", "\"AlarmType\" : NOSPACE", "mvcc: database space exceeded"]
  until: [alarm cleared]
repair:
- "on a working control plane: `etcdctl compact REVISION`, `etcdctl defrag --cluster`, then `etcdctl alarm disarm`"
then: clean-up
reproduce: {run: mistakes/etcd-no-space}
