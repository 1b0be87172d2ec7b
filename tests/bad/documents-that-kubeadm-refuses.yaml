version: 2
cluster:
  kubernetes: v1.36
  controlPlanes: 2
  kubeadm: |
    kind: ClusterConfiguration
    certificatesDir: "pki-of-{{ .cluster.cp1.name }}"
    certificateValidityPeriod: 365d
    apiServer:
      extraArgs: [{name: v, value: 5}]
    scheduler:
      extraArgs: {feature-gates: EphemeralContainers=true}
    ---
    kind: UpgradeConfiguration
    apply: {etcdUpgrade: false}
  nodes:
  - nodes: cp1
    kubeadm: |
      kind: InitConfiguration
      bootstrapTokens: [{token: not-a-token}]
tasks:
- {name: init, init: {}}
- name: join
  join:
    kubeadm: |
      kind: JoinConfiguration
      skipPhases: [check-ectd]
- {name: clean up, ignoreError: true, cmd: "true"}
