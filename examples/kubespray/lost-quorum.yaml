# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: Two of three control-plane nodes are lost, and Kubespray recovers etcd on the third
cluster: {forInstaller: true, controlPlanes: 3, endpoint: first-node}
tasks:
- name: install
  timeout: 30m
  install: {cmd: examples/kubespray/install.sh, args: [host]}
  expect: {members: {voters: 3}, nodes: {ready: 3}}
- name: backup
  exec:
    nodes: cp1
    script: |
      export $(grep ^ETCDCTL_ /etc/etcd.env)
      /usr/local/bin/etcdctl snapshot save /var/lib/etcd-backup.db
- name: writes that no backup has
  wait: {time: 30s}
- name: two nodes fail for good
  fault: {do: {kill: {what: node, nodes: [cp2, cp3]}}}
- name: recover
  timeout: 10m
  install:
    cmd: examples/kubespray/install.sh
    args: [host, recover.yml]
    groups: {broken_etcd: [cp2, cp3], broken_kube_control_plane: [cp2, cp3]}
  breaks: {nodes: control-planes, harm: [outage, lost-writes, second-cluster]}
  expect: {members: {voters: 1}}
- name: clients go on
  wait: {time: 30s}
