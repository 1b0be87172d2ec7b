# yaml-language-server: $schema=../../schema/workflow.v2.json
# No member leaves in a scale-up, and none joins in a scale-down, so the fault is optional there.
version: 2
summary: Cluster API's control plane manager is paused while members join and leave, in a scale-up, a rollout, a remediation and a scale-down
matrix:
  event: [learner-announced, learner-promoted, leader-changed, member-removed]
vars:
  clusterApi: v1.14.2
  pause: 30s
cluster:
  name: capi-paused
  loadBalancer: true
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: scale up
  timeout: 10m
  capi: {replicas: 3}
  faults:
  - &optional {on: {event: "{{ .vars.event }}"}, do: {pause: {what: capi-control-plane-manager}}, until: "{{ .vars.pause }}", optional: true}
  expect: &three
    members: {voters: 3, learners: 0, started: 3}
    lostWrites: {max: 0}
- name: rollout
  timeout: 20m
  capi: {rollout: true}
  faults:
  - &required {on: {event: "{{ .vars.event }}"}, do: {pause: {what: capi-control-plane-manager}}, until: "{{ .vars.pause }}"}
  expect: *three
- name: remediation
  timeout: 15m
  capi: {remediateAfter: 30s}
  faults:
  - {id: leader dies, on: {after: 0s}, do: {kill: {what: node, nodes: leader}}}
  - *required
  expect: *three
- name: scale down
  timeout: 10m
  capi: {replicas: 1}
  faults: [*optional]
  expect:
    members: {voters: 1, learners: 0}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
