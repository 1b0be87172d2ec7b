version: 2
tasks:
- {name: a, join: {nodes: control-plane-2}}
- name: b
  exec:
    nodes: [worker-10, etcd-3, learners, control-plane-0]
    command: [ls]
