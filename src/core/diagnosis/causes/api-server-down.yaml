title: No API server runs in the cluster
about: It may crash again and again, so that a join fails only sometimes.
frequency: common
endsIn: [api-refused, api-silent]
explains: [endpoint-unreachable]
stops: api-server
signs:
- fact: no-api-server
repair:
- |
  on the control-plane nodes, find out why it does not run, and start it:
  journalctl -u kubelet -n 50; tail /var/log/pods/kube-system_kube-apiserver-*/*/*.log
then: join
reproduce: {run: mistakes/api-server-down}
