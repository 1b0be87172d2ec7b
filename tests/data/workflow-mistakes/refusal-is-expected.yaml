version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: init, init: {}}
- name: join
  join:
    kubeadm: |
      kind: JoinConfiguration
      skipPhases: [check-ectd]
      timeout: {discovery: 1m}
  expect:
    joins: {cp2: {fails: check-ectd}}
