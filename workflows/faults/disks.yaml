# yaml-language-server: $schema=../../schema/workflow.v2.json
# Each fault ends before the next one begins, and nothing that was acknowledged is lost.
version: 2
summary: The disk under a running etcd is slow, stalls, and is full
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: disks
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 1
tasks:
- name: init
  timeout: 4m
  init: {}
- name: slow disk
  wait: {time: 6s}
  faults:
  - {id: slow, on: {after: 1s}, do: {diskSlow: {nodes: first, rate: 64KiB}}, until: 4s}
  expect:
    progress: {within: 1m}
- name: stalled disk
  wait: {time: 6s}
  faults:
  - {id: stalled, on: {after: 1s}, do: {diskSlow: {nodes: first, rate: 0B}}, until: 4s}
  expect:
    progress: {within: 1m}
- name: full disk
  wait: {time: 6s}
  faults:
  - {id: full, on: {after: 1s}, do: {diskFull: {nodes: first}}, until: 4s}
  expect:
    progress: {within: 3m}
- name: etcd is back
  expect:
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
