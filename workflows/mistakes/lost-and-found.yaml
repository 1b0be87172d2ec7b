# yaml-language-server: $schema=../../schema/workflow.v2.json
# A new ext4 volume is not empty. kubeadm stops before it changes anything, and joins if it is told to ignore that one check.
version: 2
summary: etcd's data directory holds lost+found; the second attempt ignores that
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
  nodes:
  - nodes: cp2
    files: {/var/lib/etcd/lost+found/: ""}
tasks:
- {name: init, timeout: 4m, init: {}}
- name: join
  join: {nodes: cp2}
  expect:
    joins: {cp2: {fails: "[ERROR DirAvailable--var-lib-etcd]: /var/lib/etcd is not empty", residue: none}}
- name: join again
  timeout: 5m
  join: {nodes: cp2, args: [--ignore-preflight-errors=DirAvailable--var-lib-etcd]}
  expect:
    members: {voters: 2, on: [cp1, cp2]}
