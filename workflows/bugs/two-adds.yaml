# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: k3s-io/k3s#12794, etcd-io/raft#354
# good: etcd 3.6.16, 3.7.3
#
# raft lets one change of the members wait to be applied, and makes an empty entry of a second one, without a word to whoever asked
# for it: the call is never answered. So of two adds in one instant one is made, and the other ends with its caller's own time,
# "context deadline exceeded", though nothing is wrong with etcd. For certain here: the followers stand still for 3 s, so the first
# change waits. Without that it is a matter of milliseconds, and can happen again if both retry at once. Which of the two is made is
# chance. The way around: give each call its own timeout, read the list, and ask again.
version: 2
summary: Two members are added in one instant, and one of the two is never answered
# an empty version is the default one
vars: {etcd: ""}
cluster:
  name: two-adds
  etcd:
    members: 1
    nodes: 3
    version: "{{ .vars.etcd }}"
    # a leader whose followers stand still goes on for 10 s
    args: {max-learners: 2, heartbeat-interval: 1000, election-timeout: 10000}
tasks:
- name: init
  timeout: 1m
  init: {}
- {name: add etcd2, timeout: 1m, member: {add: {node: etcd2}}}
- {name: start etcd2, timeout: 1m, member: {start: {node: etcd2}}}
- {name: promote etcd2, timeout: 1m, member: {promote: {node: etcd2, within: 20s}}}
- {name: add etcd3, timeout: 1m, member: {add: {node: etcd3, within: 30s}}}
- {name: start etcd3, timeout: 1m, member: {start: {node: etcd3}}}
- {name: promote etcd3, timeout: 1m, member: {promote: {node: etcd3, within: 20s}}}
- name: settle
  description: etcd wants a new voter connected for 5 s
  wait: {time: 7s}
- name: the followers stand still
  fault: {id: still, do: {pause: {what: node, nodes: [etcd2, etcd3]}}, until: 3s}
- name: two adds
  timeout: 1m
  group:
    keepGoing: true
    tasks:
    - name: one
      ignoreError: true
      exec: {nodes: first, command: [etcdctl, --command-timeout=6s, member, add, one, --learner, "--peer-urls=https://127.0.0.1:1"]}
    - name: two
      ignoreError: true
      exec: {nodes: first, command: [etcdctl, --command-timeout=6s, member, add, two, --learner, "--peer-urls=https://127.0.0.1:2"]}
  # nobody starts the two; their addresses are closed ports, so that etcd's attempts stay in each node
  breaks: {nodes: first, harm: [unstarted-learner]}
  expect:
    members: {voters: 3, learners: 1}
- name: they go on
  heal: still
- name: one again
  description: one of the two is there already
  ignoreError: true
  exec: {nodes: first, command: [etcdctl, --command-timeout=6s, member, add, one, --learner, "--peer-urls=https://127.0.0.1:1"]}
  breaks: {nodes: first, harm: [unstarted-learner]}
- name: two again
  ignoreError: true
  exec: {nodes: first, command: [etcdctl, --command-timeout=6s, member, add, two, --learner, "--peer-urls=https://127.0.0.1:2"]}
  breaks: {nodes: first, harm: [unstarted-learner]}
- name: both are in
  expect: {members: {voters: 3, learners: 2, started: 3}}
- name: delete
  force: true
  delete: {}
