# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: complete-watches: misses events without an error
# After a restore without `--bump-revision`, etcd counts its revisions from the backup again. A client that resumes its watch waits for
# a revision far ahead, and gets neither the writes in between nor an error (kubernetes/kubernetes#118501).
version: 2
summary: A restore without a revision bump makes watchers miss events
cluster:
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
- name: backup
  backup: {}
- name: writes that no backup has
  wait: {time: 10s}
- name: restore
  timeout: 5m
  restore: {bumpRevision: false}
- name: delete
  force: true
  delete: {}
