# yaml-language-server: $schema=../../schema/workflow.v2.json
# joinder's own settings can hide a bug: with `--node-ip`, the kubelet always has a flag. Here kubeadm only gets what a node in a
# container needs, and finds the rest out by itself. The upgrade keeps the cluster's version, unless you name another: --var to=v1.37
version: 2
summary: A cluster with kubeadm's own defaults goes through join, renewal, drain, upgrade and reset
vars: {to: current}
cluster:
  name: bare
  controlPlanes: 2
  workers: 1
  endpoint: first-node
  discovery: token
  kubeadm: |
    kind: ClusterConfiguration
    clusterName: null
    apiServer: null
    ---
    kind: InitConfiguration
    localAPIEndpoint: null
    nodeRegistration: {name: null, criSocket: null, kubeletExtraArgs: null}
    ---
    kind: JoinConfiguration
    controlPlane: {localAPIEndpoint: null}
    nodeRegistration: {name: null, criSocket: null, kubeletExtraArgs: null}
    ---
    kind: KubeletConfiguration
    cgroupDriver: null
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    changes: {adds: [cp1 admin.conf]}
- name: join
  timeout: 6m
  join: {}
  expect:
    members: {voters: 2, learners: 0}
    nodes: {ready: 3}
    changes: {adds: [cp2 admin.conf, worker1 kubelet.conf], keeps: ["cp1:"]}
- name: renew
  exec: {nodes: [cp1, cp2], command: [kubeadm, certs, renew, all]}
  expect:
    changes: {renews: [cp1, cp2]}
- name: drain
  exec:
    nodes: cp1
    script: kubectl drain "$(uname -n)" --ignore-daemonsets
- name: upgrade
  timeout: 20m
  upgrade: {to: "{{ .vars.to }}"}
  expect:
    members: {voters: 2, learners: 0}
    nodes: {ready: 3}
    changes: {keeps: [ca.crt, sa.key, --advertise-address, resolvConf, "nodes labels", "nodes taints", unschedulable]}
- name: uncordon
  exec:
    nodes: cp1
    script: kubectl uncordon "$(uname -n)"
- name: reset
  timeout: 5m
  reset: {nodes: [cp2, workers]}
  expect:
    members: {voters: 1, learners: 0}
    changes: {removesKeys: [cp2, workers]}
- name: delete
  force: true
  delete: {}
