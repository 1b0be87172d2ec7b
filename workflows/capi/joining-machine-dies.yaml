# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: members: voters 1, learners 1
# etcd takes one new member at a time. Cluster API 1.14.2 never removes the learner of the dead machine, so no other machine can join.
# Ten minutes of the run are the default time that a MachineHealthCheck waits for a Node. See docs/guides/cluster-api.md.
version: 2
summary: One of two joining machines dies; this fails with Cluster API 1.14.2
vars:
  clusterApi: v1.14.2
cluster:
  name: capi-joining-dies
  controlPlanes: 3
  loadBalancer: true
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: three
  timeout: 15m
  capi: {replicas: 3, parallel: true, remediateAfter: 20s}
  breaks: {nodes: secondaries, harm: [failed-kubeadm, unstarted-learner]}
  faults:
  - {id: dies, on: {call: MemberAdd, node: cp2, at: answer}, do: {kill: {what: node, nodes: cp2}}, until: run-end}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
