version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: init, init: {}}
- name: join
  join: {nodes: cp2, args: ["--apiserver-advertise-address={{ .cluster.cp2.address }}"]}
