# yaml-language-server: $schema=../../schema/workflow.v2.json
# The joining member is known to others by a certificate that does not hold. A bad peer certificate keeps it from being a member at all:
# it asks the voters for their cluster, they refuse it, and etcd ends again and again; what kubeadm leaves is a learner that never
# started. The certificate that clients see matters later: the member starts, learns and is promoted, since kubeadm asks the other
# member for all of that; then its own API server cannot reach it, and kubeadm's look at the whole etcd finds one of two.
version: 2
summary: A certificate of the joining member does not hold
vars: {kubernetes: "{{ resolve `default` }}"}
matrix:
  of: [etcd-peer, etcd-server]
  flaw: [expired, not-yet-valid, wrong-ca, missing-san]
cluster:
  name: certificates
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  timeouts: {etcdAPICall: 20s, tlsBootstrap: 30s}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 6m
  join: {nodes: cp2}
  faults:
  - {id: bad, on: {phase: kubelet-start, node: cp2}, do: {certificate: {nodes: cp2, of: "{{ .vars.of }}", flaw: "{{ .vars.flaw }}"}}}
  expect:
    joins: {cp2: {fails: "error execution phase", residue: '{{ if eq .vars.of "etcd-peer" }}unnamed-learner{{ else }}voter{{ end }}'}}
- name: delete
  force: true
  delete: {}
