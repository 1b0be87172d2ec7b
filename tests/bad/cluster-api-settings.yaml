version: 2
cluster:
  controlPlanes: 3
  timeouts: {etcdAPICall: 1500ms}
  versions: [{nodes: cp3, kubernetes: v1.30.0}]
  nodes:
  - {nodes: cp2, kubeadm: "{kind: JoinConfiguration, skipPhases: [check-etcd]}"}
  kubeadm: |
    kind: ClusterConfiguration
    certificateValidityPeriod: 1h
    encryptionAlgorithm: ECDSA-P256
    proxy: {disabled: true}
    apiServer: {extraArgs: [{name: service-account-issuer, value: a}, {name: service-account-issuer, value: b}]}
    ---
    kind: InitConfiguration
    timeouts: {controlPlaneComponentHealthCheck: 1m}
    nodeRegistration: {kubeletExtraArgs: [{name: provider-id, value: mine}]}
    ---
    kind: JoinConfiguration
    discovery: {bootstrapToken: {unsafeSkipCAVerification: true}}
tasks:
- {name: three, capi: {replicas: 3, version: v1.11.4}}
