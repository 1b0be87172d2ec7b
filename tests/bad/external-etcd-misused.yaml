version: 2
cluster: {controlPlanes: 2, etcd: {external: own-nodes}}
tasks:
- {name: init, init: {}}
- name: join
  join: {}
  faults:
  - {on: {call: MemberAdd}, do: {refuse: {}}}
  expect: {promotion: {max: 3s}}
- {name: backup, backup: {}}
- {name: reset, reset: {nodes: leader}}
