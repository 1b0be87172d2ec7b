# yaml-language-server: $schema=../../schema/workflow.v2.json
# Sixty ways to grow a control plane. Nobody runs all of them at once: choose with --case, or share them between jobs with
# --part 2/6.
version: 2
summary: Control planes join in every order, number, way of discovery, with and without a worker
vars:
  kubernetes: "{{ resolve `default` }}"
matrix:
  order: [serial, parallel, staged]
  controlPlanes: [2, 3, 4, 5, 7]
  discovery: [file, token]
  workers: [0, 1]
cluster:
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: "{{ .vars.controlPlanes }}"
  workers: "{{ .vars.workers }}"
  discovery: "{{ .vars.discovery }}"
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    members: {voters: 1, learners: 0, started: 1}
- name: join
  timeout: 10m
  join: {nodes: all, order: "{{ .vars.order }}"}
  expect:
    members: {voters: "{{ .vars.controlPlanes }}", learners: 0, started: "{{ .vars.controlPlanes }}"}
    promotion: {from: announced, max: 30s}
- name: delete
  force: true
  delete: {}
