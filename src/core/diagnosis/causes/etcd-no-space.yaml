title: etcd's database has reached its size limit
about: etcd then raises the alarm NOSPACE, and only allows reading and deleting. See [etcd's guide](https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota).
frequency: occasional
endsIn: [etcd-unreachable, api-server-not-ready, api-silent, upgraded-pod-down, cluster-api-member-unhealthy]
explains: [member-down]
signs:
- with: ["alarm:NOSPACE", "<alarm|ALARM> NOSPACE", "memberID:{decimal_id},alarm:1}", "Active Alarm(s): NOSPACE", "\"AlarmType\" : NOSPACE", "mvcc: database space exceeded"]
  until: [alarm cleared]
repair:
- save a backup, compact etcd's history, defragment one member at a time, and disarm the alarm
procedure:
- save a backup, as `joinder explain recovery` shows
- |
  on one control-plane node, discard the history before the current revision:
  etcdctl --command-timeout=10m compact --physical "$(etcdctl endpoint status -w fields | sed -n 's/^"Revision" : //p')"
- |
  defragment on each control-plane node, one at a time, because the member serves no requests meanwhile. Go on only when it has finished:
  etcdctl --command-timeout=10m defrag
- |
  on one control-plane node:
  etcdctl alarm disarm
then: clean-up
reproduce: {run: mistakes/etcd-no-space}
