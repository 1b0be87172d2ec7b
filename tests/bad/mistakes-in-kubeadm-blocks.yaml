version: 2
vars: {name: a}
cluster:
  controlPlanes: 3
  kubeadm: |
    kind: ClusterConfiguration

    apiServer:
      certSANs: [a]
     extraArgs: []
  nodes:
  - nodes: cp1
    kubeadm: |-
      kind: InitConfiguration
      skipPhases: [addon]
      kind: JoinConfiguration
  - nodes: cp2
    kubeadm: >-
      kind: JoinConfiguration
      skipPhases: [preflight]
  - nodes: cp3
    kubeadm: |
      kind: JoinConfiguration
      nodeRegistration: {name: "{{ .vars.name }}"}
      nodeRegistration: {}
tasks:
- {name: init, init: {}}
