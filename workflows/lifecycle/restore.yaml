# yaml-language-server: $schema=../../schema/workflow.v2.json
# The procedure of Kubernetes' documentation: all members get the data of the same backup. Then the cluster must do what a cluster does:
# run pods, and accept another control plane.
# Without the bump, all that works too, because the step restarts Kubernetes' own clients. But joinder's watchers outlive the restore, as an
# operator's would: they get no error, and miss events (kubernetes/kubernetes#118501).
version: 2
summary: etcd is restored from a backup on all control planes, and the cluster goes on
matrix: {bumpRevision: ["true", "false"]}
cluster:
  name: restore
  controlPlanes: 4
invariants:
  violated: ['{{ if eq .vars.bumpRevision "false" }}complete-watches{{ end }}']
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: [cp2, cp3]}
- name: backup
  backup: {}
- name: writes that no backup has
  wait: {time: 10s}
- name: restore
  timeout: 10m
  restore: {bumpRevision: "{{ .vars.bumpRevision }}"}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    nodes: {ready: 3, within: 2m}
    lostWrites: {max: 0}
    progress: {within: 2m}
- name: one more joins
  timeout: 5m
  join: {nodes: cp4}
  expect:
    members: {voters: 4, learners: 0, started: 4}
    nodes: {ready: 4, within: 2m}
- name: delete
  force: true
  delete: {}
