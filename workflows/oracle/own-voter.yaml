# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, rows own-voter and own-voter-new-leader: a voter's node was reset without its member, as when the reset cannot reach
# etcd, and joins again from the same address. kubeadm finds its voter and promotes nobody; the leader takes it to have what it had, and its
# etcd panics at each heartbeat. A leader that was elected since takes it to have nothing, and sends everything.
version: 2
summary: A control plane joins again, whose voter is still in the list and has lost its data
vars: {kubernetes: "{{ resolve `default` }}"}
matrix: {leader: [same, new]}
cluster:
  name: oracle-voter
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
invariants: {failFast: false}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: two and three
  timeout: 6m
  # it joins again below, without a reset of joinder's
  ignoreError: true
  join: {nodes: [cp2, cp3]}
- name: a reset without its member
  timeout: 3m
  exec:
    nodes: cp3
    command: [kubeadm, reset, --force, --cri-socket, "unix:///run/containerd/containerd.sock", --skip-phases=remove-etcd-member]
  breaks: {nodes: cp3, harm: [kill, outage]}
- name: its data is gone
  exec: {nodes: cp3, command: [rm, -rf, /var/lib/etcd]}
- name: its object is gone
  timeout: 2m
  exec:
    nodes: first
    script: kubectl delete --timeout 30s "$(kubectl get nodes -o name | grep control-plane-3)"
- name: who leads
  timeout: 2m
  exec:
    nodes: leader
    script: '{{ if eq .vars.leader "new" }}crictl stop "$(crictl ps --name "^etcd$" -q)"{{ else }}true{{ end }}'
  breaks: {nodes: leader, harm: [kill]}
- name: it settles
  wait: {time: 40s}
- name: join
  timeout: 8m
  join: {nodes: cp3}
  breaks: {nodes: cp3, harm: [crash]}
  expect:
    joins: oracle
- name: logs
  force: true
  ignoreError: true
  export: {}
- name: delete
  force: true
  delete: {}
