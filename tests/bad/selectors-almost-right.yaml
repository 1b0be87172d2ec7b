version: 2
tasks:
- {name: a, join: {nodes: control-plane-2}}
- name: b
  exec:
    nodes: [worker-10, etcd-3, learners, control-plane-0]
    command: [ls]
- {name: as kind calls it, exec: {nodes: [control-plane3, CP2], command: [ls]}}
- {name: no guess may mislead, exec: {nodes: [non-leader, "!first", "first,workers"], command: [ls]}}
