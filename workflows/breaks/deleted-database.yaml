# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: etcd-on-disk: member/snap/db (deleted)
# etcd goes on with the open file, and looks healthy until its next start.
version: 2
summary: The database of a running member is deleted
cluster:
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
- name: clean up the disk
  exec: {nodes: cp1, command: [rm, /var/lib/etcd/member/snap/db]}
- name: delete
  force: true
  delete: {}
