# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: members: voters 2, learners 0
# kubernetes-sigs/cluster-api#14197. Without the feature gate ControlPlaneKubeletLocalMode, kubeadm lets the kubelet register the Node before
# it adds the etcd member. KubeadmControlPlane sets the gate for 1.31 and newer; since 1.36 it is always on.
version: 2
summary: Nodes register before their etcd members start; this fails with Cluster API 1.14.2
vars:
  clusterApi: v1.14.2
  parallel: "true"
  pull: 15s
cluster:
  name: capi-node-first
  kubernetes: v1.34
  controlPlanes: 3
  loadBalancer: true
  kubeadm: |
    kind: ClusterConfiguration
    featureGates: {ControlPlaneKubeletLocalMode: false}
tasks:
- name: one
  timeout: 5m
  capi: {version: "{{ .vars.clusterApi }}", replicas: 1}
- name: three
  timeout: 4m
  capi: {replicas: 3, parallel: "{{ .vars.parallel }}"}
  breaks: {nodes: secondaries, harm: [failed-kubeadm, unstarted-learner]}
  faults:
  # etcd starts late, as where its image must be pulled first
  - {id: cp2 pulls, on: {call: MemberAdd, node: cp2, at: answer}, do: {pause: {what: kubelet, nodes: cp2}}, until: "{{ .vars.pull }}"}
  - {id: cp3 pulls, on: {call: MemberAdd, node: cp3, at: answer}, do: {pause: {what: kubelet, nodes: cp3}}, until: "{{ .vars.pull }}"}
  expect:
    members: {voters: 3, learners: 0}
- name: delete
  force: true
  delete: {}
