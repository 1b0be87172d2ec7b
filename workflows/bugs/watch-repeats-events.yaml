# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: etcd-io/etcd#15271
# good: etcd 3.5.8
# bad: etcd 3.5.7
#
# A member falls so far behind that it needs a snapshot. etcd up to 3.5.7 then sends its open watches all their events again.
# `complete-watches` reports it as known.
version: 2
summary: After a snapshot, an open watch repeats old events
vars: {etcd: 3.5.8}
cluster:
  name: repeats
  etcd:
    members: 3
    version: "{{ .vars.etcd }}"
    # as kubeadm sets it
    args: {snapshot-count: 10000}
tasks:
- name: init
  timeout: 1m
  init: {}
- name: etcd1 leads
  member: {moveLeader: {to: etcd1}}
- name: the watchers get events
  wait: {time: 3s}
- name: etcd3 is frozen
  fault: {id: behind, do: {pause: {nodes: etcd3, what: node}}}
- name: the others give up their connections to it
  wait: {time: 10s}
- name: it misses more than the log keeps
  timeout: 3m
  member: {put: {entries: 12000, size: 16B, via: etcd1}}
- {name: etcd3 runs again, heal: behind}
- name: it gets a snapshot
  wait: {time: 10s}
  expect: {members: {voters: 3, within: 30s}}
- name: delete
  force: true
  delete: {}
