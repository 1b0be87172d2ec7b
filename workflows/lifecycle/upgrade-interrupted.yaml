# yaml-language-server: $schema=../../schema/workflow.v2.json
# kubeadm's documentation says that a failed upgrade can be repeated. Here kubeadm is killed before it changes anything, when it has
# replaced etcd but not the API server, and when it has replaced all static pods; at last the whole node is killed after etcd.
version: 2
summary: An upgrade is interrupted at one of its boundaries, and the same command again completes it
matrix:
  at: [nothing-changed, etcd-replaced, pods-replaced, node-killed]
cluster:
  name: interrupted
  kubernetes: v1.36
tasks:
- name: init
  timeout: 5m
  init: {}
- name: upgrade
  timeout: 10m
  upgrade: {to: v1.37, fails: '{{ if eq .vars.at "node-killed" }}agent{{ else }}it was killed{{ end }}'}
  faults:
  - id: interruption
    on:
      phase: 'upgrade/{{ if eq .vars.at "nothing-changed" }}control-plane{{ else if eq .vars.at "pods-replaced" }}kubeconfig{{ else }}etcd{{ end }}'
    do: {kill: {what: '{{ if eq .vars.at "node-killed" }}node{{ else }}kubeadm{{ end }}', nodes: first}}
- name: the API server answers
  timeout: 5m
  wait: {until: api-server}
- name: upgrade again
  timeout: 10m
  upgrade: {to: v1.37}
  expect:
    members: {voters: 1, learners: 0, started: 1}
    nodes: {ready: 1}
    lostWrites: {max: 0}
    staleReads: {max: 0}
- name: delete
  force: true
  delete: {}
