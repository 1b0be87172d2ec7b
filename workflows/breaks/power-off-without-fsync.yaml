# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: lostWrites: acknowledged writes are gone
# Breaks `lostWrites` on purpose: with `--unsafe-no-fsync`, etcd acknowledges writes that are only in the page cache, and the power fails.
# What must fail: task "etcd is back", by `lostWrites`. Exit code 100.
version: 2
summary: An etcd that does not sync loses acknowledged writes in a power failure
cluster:
  controlPlanes: 1
  etcd: {args: {unsafe-no-fsync: true}}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: let the files reach the disks
  description: kubeadm does not sync what it writes; the kernel does that within half a minute
  exec: {nodes: control-planes, command: [sync, --file-system, /etc/kubernetes, /var/lib/etcd]}
- name: power failure
  timeout: 5m
  wait: {time: 3s}
  # with the writes, the clients' view of them breaks
  breaks: {nodes: cp1, harm: [stale-reads, broken-watch]}
  faults:
  - {id: dark, on: {after: 2s}, do: {powerOff: {}}}
  expect:
    progress: {within: 3m}
- name: etcd is back
  expect:
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
