version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: init, init: {}}
- name: join
  join: {}
  faults:
  - {id: a, on: {call: get nodes, endpoint: cp1}, do: {refuse: {status: 14}}}
  - {id: b, on: {call: MemberAdd}, do: {refuse: {status: 503}}}
  - {id: c, on: {call: list pods}, do: {refuse: {connection: true, times: 2}}}
  - {id: d, on: {call: get nodes/a}, do: {delay: {by: 1s}}}
  - {id: e, on: {call: MemberList, since: MemberRemove}, do: {refuse: {}}}
  - {id: f, on: {line: "", since: MemberAdd}, do: {kill: {what: kubeadm, nodes: cp2}}}
- name: wait
  wait: {time: 1s}
  faults:
  - {id: g, on: {call: get nodes}, do: {refuse: {}}}
