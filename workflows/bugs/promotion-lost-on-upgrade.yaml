# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: etcd-io/etcd#19557
# good: etcd 3.5.35
# bad: etcd 3.5.16
#
# etcd 3.5.1 to 3.5.19 write a promotion into one of two stores of members, and 3.6 reads the other one: after the upgrade the
# members that were promoted are learners again, and two of them are one too many: "too many learner members in cluster", and etcd
# does not start. Two members join by way of a learner, then all three are upgraded, one after the other; with 3.5.20 and later it
# ends well. `to` is the version that they are upgraded to.
version: 2
summary: Members that etcd 3.5 has promoted are learners again after the upgrade to 3.6
vars: {etcd: 3.5.35, to: 3.6.0}
cluster:
  name: upgrade
  etcd: {members: 1, nodes: 3, version: "{{ .vars.etcd }}"}
knownBad:
- etcd: {"3.5": ">=3.5.1, <=3.5.19"}
  issue: etcd-io/etcd#19557
  fails: {step: etcd3 is upgraded, error: too many learner members in cluster, damage: [crash]}
tasks:
- name: init
  timeout: 1m
  init: {}
- {name: add etcd2, timeout: 1m, member: {add: {node: etcd2}}}
- {name: start etcd2, timeout: 1m, member: {start: {node: etcd2}}}
- {name: promote etcd2, timeout: 1m, member: {promote: {node: etcd2, within: 20s}}}
- {name: add etcd3, timeout: 1m, member: {add: {node: etcd3, within: 30s}}}
- {name: start etcd3, timeout: 1m, member: {start: {node: etcd3}}}
- name: promote etcd3
  timeout: 1m
  member: {promote: {node: etcd3, within: 20s}}
  expect: {members: {voters: 3, learners: 0}}
- {name: etcd3 ends, timeout: 1m, member: {stop: {node: etcd3}}}
- name: etcd3 is upgraded
  timeout: 1m
  member: {start: {node: etcd3, version: "{{ .vars.to }}", until: serving}}
- {name: etcd2 ends, timeout: 1m, member: {stop: {node: etcd2}}}
- name: etcd2 is upgraded
  timeout: 1m
  member: {start: {node: etcd2, version: "{{ .vars.to }}", until: serving}}
- {name: etcd1 ends, timeout: 1m, member: {stop: {node: etcd1}}}
- name: etcd1 is upgraded
  timeout: 1m
  member: {start: {node: etcd1, version: "{{ .vars.to }}", until: serving}}
  expect: {members: {voters: 3, learners: 0, started: 3, within: 30s}}
- name: delete
  force: true
  delete: {}
