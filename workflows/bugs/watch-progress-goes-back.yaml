# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: etcd-io/etcd#20221
# good: etcd 3.6.8
# bad: etcd 3.6.0
#
# A client comes to a member that is behind, and watches from a revision that the member does not have yet. etcd up to 3.5.21 and 3.6.1
# then reports its own, older revision as the watch's progress. A client that resumes there gets old events again.
# `complete-watches` reports it as known.
version: 2
summary: A member that is behind tells a watcher to go back
vars: {etcd: 3.6.8}
cluster:
  name: progress
  etcd:
    members: 3
    version: "{{ .vars.etcd }}"
    # as kubeadm sets it
    args: {experimental-watch-progress-notify-interval: 5s}
tasks:
- name: init
  timeout: 1m
  init: {}
- name: etcd1 leads
  member: {moveLeader: {to: etcd1}}
- name: etcd3 is frozen
  fault: {id: behind, do: {pause: {nodes: etcd3, what: node}}}
- name: it misses more than its connections can hold
  member: {put: {entries: 300, size: 100KiB, via: etcd1}}
- name: it misses the clients' writes
  wait: {time: 3s}
- name: the others are frozen, so that it cannot catch up
  fault: {id: alone, do: {pause: {nodes: [etcd1, etcd2], what: node}}}
- {name: etcd3 runs again, heal: behind}
- name: a watcher comes to it
  wait: {time: 10s}
- name: the others run again
  heal: alone
  expect: {members: {voters: 3, within: 30s}}
- name: delete
  force: true
  delete: {}
