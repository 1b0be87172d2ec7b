title: One member of etcd has different data from the others, so etcd has raised the alarm CORRUPT
about: Until the alarm is disarmed, etcd refuses requests, and `endpoint health` calls every member unhealthy. See [etcd's guide](https://etcd.io/docs/v3.6/op-guide/data_corruption/).
frequency: rare
endsIn: [api-server-not-ready, upgraded-pod-down, etcd-unreachable, api-refused, api-silent]
explains: [member-down, api-server-down, wrong-endpoint]
stops: api-server
signs:
- with: ["memberID:{decimal_id} alarm:CORRUPT", "alarm:CORRUPT", "<Active Alarm(s):|alarm|ALARM|AlarmType :> CORRUPT", "memberID:{decimal_id},alarm:2}", "etcdserver: corrupt cluster"]
  until: [alarm cleared]
repair:
- replace only the member whose data differs from the majority's, and then disarm the alarm. The others have all data
procedure:
- |
  the alarm names the member in decimal, or 0 if etcd cannot tell which it is. Go on only if its hash differs from that of a majority:
  etcdctl alarm list
  etcdctl member list -w fields
  etcdctl endpoint hashkv --cluster
- save a backup of a different member. Then follow "Reset a control plane" in `joinder explain recovery` for the corrupt one
- |
  on a remaining control-plane node, before that node joins again:
  etcdctl alarm disarm
then: nothing
