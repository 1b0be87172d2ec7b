version: 2
matrix: {order: [serial, parallel]}
cluster: {controlPlanes: 2, workers: 1}
tasks:
- {name: init, init: {}}
- name: join
  join: {nodes: workers}
  faults:
  - {on: {phase: etcd-join}, do: {kill: {what: kubeadm, nodes: workers}}}
  expect:
    members: {voters: 3}
    nodes: {ready: 4}
