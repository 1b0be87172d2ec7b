version: 2
cluster: {controlPlanes: 3}
tasks:
- {name: init, init: {}}
- name: join
  join: {}
  faults:
  - {id: a, on: {phase: kubelet_start}, do: {kill: {what: kubeadm, nodes: cp2}}}
  - {id: b, on: {phase: phase-of-my-own-build}, do: {kill: {what: kubeadm, nodes: cp3}}}
- {name: dark, fault: {id: dark, do: {powerOff: {nodes: cp3}}}}
- {name: full, fault: {id: full, do: {diskFull: {nodes: cp3}}}}
- {name: another node, fault: {id: slow, do: {diskFull: {nodes: cp2}}}}
- {name: light, heal: dark}
- {name: later, fault: {id: later, do: {diskFull: {nodes: cp3, disk: kubernetes}}}}
