# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: damage-lost-writes: acknowledged writes are gone
# power-off-without-fsync.yaml without its `lostWrites`. Every task passes: a power failure intends an outage, but not the loss of a write.
version: 2
summary: A power failure loses acknowledged writes, and no task looks for them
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
- name: delete
  force: true
  delete: {}
