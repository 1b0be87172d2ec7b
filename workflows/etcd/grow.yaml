# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: One etcd member grows to three, each new one by way of a learner
# an empty version is the default one
vars: {etcd: ""}
cluster:
  etcd: {members: 1, nodes: 3, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 1m
  init: {}
  expect: {members: {voters: 1, learners: 0}}
- name: add etcd2
  timeout: 1m
  member: {add: {node: etcd2}}
- name: start etcd2
  timeout: 1m
  member: {start: {node: etcd2}}
- name: promote etcd2
  timeout: 1m
  member: {promote: {node: etcd2, within: 10s}}
  expect:
    members: {voters: 2, learners: 0}
    promotion: {from: started, max: 5s}
- name: add etcd3
  description: etcd refuses until the new voter has been connected for 5 s
  timeout: 1m
  member: {add: {node: etcd3, within: 20s}}
- name: start etcd3
  description: behind the first hundred writes of joinder's own clients it serves nobody for 7 s (publish-timeout.yaml)
  timeout: 1m
  member: {start: {node: etcd3, until: serving}}
- name: promote etcd3
  timeout: 1m
  member: {promote: {node: etcd3, within: 10s}}
  expect:
    members: {voters: 3, learners: 0}
    leader: {changes: {max: 1}, over: run}
    writeGap: {max: 2s, oneToTwo: {max: 8s}, over: run}
    lostWrites: {max: 0}
    staleReads: {max: 0, over: run}
- name: everybody answers
  timeout: 1m
  exec: {nodes: all, command: [etcdctl, endpoint, health], output: {contains: [is healthy]}}
- name: delete
  force: true
  delete: {}
