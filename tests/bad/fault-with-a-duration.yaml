version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: create, create: {}}
- {name: init, init: {}}
- name: join
  join: {}
  faults:
  - {on: {call: MemberPromote}, do: {refuse: {times: 1}}, for: 30s}
- name: pause
  fault:
    do: {pause: {what: etcd, nodes: cp1}}
    duration: 5s
- name: split
  fault:
    do: {partition: {from: cp1, to: cp2, for: 10s}}
