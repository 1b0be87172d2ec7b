# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: no report known
# good: kubernetes v1.36.3
#
# With `max-learners: 2` two nodes can be added at once. The list of members that kubeadm writes into etcd's manifest is that of its
# own add; cp2's etcd starts late, when cp3's member has come in behind it, and ends again and again: "member count is unequal".
# kubeadm says that the member is not started. A learner without a name stays; after a reset the next join from the same address
# takes it over, with a list that is true. With etcd's own limit of one learner it cannot happen.
version: 2
summary: Two learners at once, and the one that starts last has a list that is no longer true
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: frozen
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  loadBalancer: false
  etcd: {args: {max-learners: 2}}
  timeouts: {etcdAPICall: 30s}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: secondaries}
  faults:
  - {id: second, on: {phase: kubelet-start, node: cp3}, do: {pause: {what: kubeadm, nodes: cp3}}, until: 4s}
  - {id: late, on: {call: MemberAdd, node: cp2, at: answer}, do: {pause: {what: kubelet, nodes: cp2}}, until: 12s}
  expect:
    joins: {cp2: {fails: is not started, residue: unnamed-learner}}
    members: {voters: 2, learners: 1, started: 2}
    logs: {etcd: {some: [member count is unequal]}}
- name: reset
  timeout: 3m
  reset: {nodes: cp2}
- name: again
  timeout: 5m
  join: {nodes: cp2}
  expect:
    joins: ok
    members: {voters: 3, learners: 0, started: 3}
- name: delete
  force: true
  delete: {}
