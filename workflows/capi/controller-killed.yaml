# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Cluster API's control plane manager is killed while members join and leave, in a scale-up, a rollout, a remediation and a scale-down
matrix:
  joining: [learner-announced, learner-promoted]
  leaving: [leader-changed, member-removed]
vars:
  clusterApi: v1.14.2
cluster:
  name: capi-killed
  loadBalancer: true
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: scale up
  timeout: 10m
  capi: {replicas: 3}
  faults:
  - &joining {id: joining, on: {event: "{{ .vars.joining }}"}, do: {kill: {what: capi-control-plane-manager}}}
  expect: &three
    members: {voters: 3, learners: 0, started: 3}
    lostWrites: {max: 0}
# A fault comes too late to end the manager between these two steps of its own, as in cluster-api#3978 and #4365.
- name: a member is removed
  exec:
    nodes: cp2
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      etcdctl member remove "$(etcdctl member list | grep -F control-plane-3, | cut -d, -f1)"
- name: its Machine is deleted afterwards
  timeout: 10m
  capi: {deleteMachines: cp3}
  expect: *three
- name: rollout
  timeout: 20m
  capi: {rollout: true}
  faults:
  - *joining
  - &leaving {id: leaving, on: {event: "{{ .vars.leaving }}"}, do: {kill: {what: capi-control-plane-manager}}}
  expect: *three
- name: remediation
  timeout: 15m
  capi: {remediateAfter: 30s}
  faults:
  - {id: leader dies, on: {after: 0s}, do: {kill: {what: node, nodes: leader}}}
  - *joining
  - *leaving
  expect: *three
- name: scale down
  timeout: 10m
  capi: {replicas: 1}
  faults: [*leaving]
  expect:
    members: {voters: 1, learners: 0}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
