version: 2
cluster: {loadBalancer: true}
tasks:
- name: too early
  capi: {replicas: 1}
  faults:
  - {on: {after: 5s}, do: {kill: {what: capi-control-plane-manager}}}
- name: three
  capi: {replicas: 3}
  faults:
  - {on: {event: learner-announced}, do: {restart: {what: capi-control-plane-manager, nodes: cp1}}}
  - {on: {event: member-started}, do: {pause: {what: capi-control-plane-manager}}}
  - {on: {event: learner-promoted}, do: {pause: {what: capi-control-plane-manager}}, until: 5s}
  - {on: {event: leader-changed}, do: {kill: {what: etcd}}}
- {name: uncertain, capi: {deleteMachines: leader}}
- {name: with a rollout, capi: {deleteMachines: [cp1, cp2], rollout: true}}
- {name: gone already, capi: {deleteMachines: cp1}}
- {name: all, capi: {deleteMachines: control-planes}}
- {name: paused, fault: {id: still, do: {pause: {what: capi-control-plane-manager}}}}
- {name: never ends, capi: {rollout: true}}
