# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: After 5000 entries a new member of an idle etcd never serves, and fills its log, until something is written
# docs/findings/etcd-publish-loop.md. Now and then the snapshot is cut early enough, and all is well.
# an empty version is the default one
vars: {etcd: "", entries: 6000}
# what others write would come as entries behind the snapshot, and change what is seen
load: {off: true}
cluster:
  etcd: {members: 1, nodes: 2, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 1m
  init: {}
- name: fill
  timeout: 5m
  member: {put: {entries: "{{ .vars.entries }}", size: 100B}}
- name: add
  timeout: 1m
  member: {add: {node: etcd2}}
- name: start
  timeout: 1m
  member: {start: {node: etcd2}}
  # it may take long to publish its name
  breaks: {nodes: etcd2, harm: [unstarted-learner]}
- name: nobody writes
  description: longer than the publish timeout of 7 s
  wait: {time: 15s}
- name: it does not answer
  ignoreError: true
  exec: {nodes: etcd2, command: [etcdctl, endpoint, status, --command-timeout=2s], exitCode: 1}
- name: one entry
  timeout: 1m
  member: {put: {entries: 1, via: etcd1}}
- name: looks
  wait: {time: 8s}
- name: it answers
  exec: {nodes: etcd2, command: [etcdctl, endpoint, status, --command-timeout=2s]}
- name: delete
  force: true
  delete: {}
