# yaml-language-server: $schema=../../schema/workflow.v2.json
# kubeadm upgrades etcd when the tag of etcd's image in its configuration changes. Members of two versions work together meanwhile.
# 3.5.20 or newer: older ones lose promotions on the way to 3.6 (bugs/promotion-lost-on-upgrade.yaml). kubeadm 1.36 cannot start etcd 3.5.
# Before an upgrade to 3.7, etcd asks for 3.6.11 or newer.
version: 2
summary: kubeadm upgrades etcd by a minor version, and no acknowledged write is lost
vars: {controlPlanes: 3}
matrix: {etcd: ["3.6", "3.7"]}
cluster:
  name: upgrade-etcd
  kubernetes: '{{ if eq .vars.etcd "3.6" }}v1.34{{ else }}v1.36{{ end }}'
  etcd: {version: '{{ if eq .vars.etcd "3.6" }}3.5.35{{ else }}3.6.16{{ end }}'}
  controlPlanes: "{{ .vars.controlPlanes }}"
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {allowEmpty: true}
- name: upgrade
  timeout: 20m
  upgrade:
    to: '{{ if eq .vars.etcd "3.6" }}v1.34{{ else }}v1.37{{ end }}'
    etcd: '{{ if eq .vars.etcd "3.6" }}3.6.16{{ else }}3.7.4{{ end }}'
  expect:
    members: {voters: "{{ .vars.controlPlanes }}", learners: 0, started: "{{ .vars.controlPlanes }}"}
    nodes: {ready: "{{ .vars.controlPlanes }}"}
    lostWrites: {max: 0}
    staleReads: {max: 0}
- name: delete
  force: true
  delete: {}
