# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: one-cluster: is in cluster
# Breaks the invariant `one-cluster` on purpose: one of three members is restored from a backup while the others go on, so that there are two clusters
# with different data. joinder refuses this without `unsafe`.
# What must fail: the invariant, as soon as the restored member answers. Exit code 100.
version: 2
summary: One member is restored while the others live
cluster:
  name: two-clusters
  controlPlanes: 3
# follows from it
invariants: {off: [one-leader]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: backup
  backup: {}
- name: restore one
  timeout: 5m
  restore: {nodes: cp1, unsafe: true}
- name: delete
  force: true
  delete: {}
