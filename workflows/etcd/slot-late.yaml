# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: A learner that does not start holds the slot, and its promotion holds the next one up for 5 s more
# an empty version is the default one
vars: {etcd: "", late: 5s}
# behind 100 entries a new member serves nobody for 7 s (publish-timeout.yaml)
load: {off: true}
cluster:
  etcd: {members: 1, nodes: 3, version: "{{ .vars.etcd }}"}
tasks:
- name: init
  timeout: 1m
  init: {}
- name: takes the slot
  timeout: 1m
  member: {add: {node: etcd2}}
- name: the slot is taken
  timeout: 1m
  member: {add: {node: etcd3}, fails: too many learner members}
- name: side by side
  timeout: 2m
  group:
    tasks:
    - name: starts late
      member: {start: {node: etcd2, delay: "{{ .vars.late }}"}}
    - name: is promoted
      description: refused as not in sync for as long as it has not started
      member: {promote: {node: etcd2, within: 1m}}
      expect: {time: {step: {min: "{{ .vars.late }}"}}}
    - name: waits
      description: first for the promotion, then for the 5 s that etcd wants a new voter connected
      member: {add: {node: etcd3, within: 1m}}
      expect: {time: {step: {min: 9s, max: 30s}}}
  expect: {members: {voters: 2, learners: 1}}
- name: delete
  force: true
  delete: {}
