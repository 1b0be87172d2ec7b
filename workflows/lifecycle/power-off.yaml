# yaml-language-server: $schema=../../schema/workflow.v2.json
# All machines end in the same moment, while clients write, and start again. They lose what they have not synced to their disks, so this
# shows that etcd syncs each write before it acknowledges it. breaks/power-off-without-fsync.yaml is the same with an etcd that does not.
version: 2
summary: The power fails for three control planes, and everything comes back by itself
cluster:
  name: power-off
  controlPlanes: 3
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: let the files reach the disks
  description: kubeadm does not sync what it writes; the kernel does that within half a minute
  exec: {nodes: control-planes, command: [sync, --file-system, /etc/kubernetes, /var/lib/etcd]}
- name: power failure
  timeout: 5m
  wait: {time: 5s}
  faults:
  - {id: dark, on: {after: 2s}, do: {powerOff: {}}}
  expect:
    members: {voters: 3, learners: 0, started: 3, within: 2m}
    nodes: {ready: 3, within: 4m}
    lostWrites: {max: 0}
    progress: {within: 3m}
- name: delete
  force: true
  delete: {}
