# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# Before an upgrade, kubeadm checks the cluster with a Job (`createJob`). If the response to its creation is lost, kubeadm creates it again under
# the same name, and treats "already exists" as an error. Nothing has been upgraded by then, so the command can be run again.
version: 2
summary: The response to the creation of the health check's Job is lost, and the upgrade fails
vars: {kubernetes: v1.36}
cluster:
  name: job-lost
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: already exists}
tasks:
- name: init
  timeout: 5m
  init: {}
  expect:
    nodes: {ready: 1}
- name: upgrade
  timeout: 15m
  upgrade: {to: current}
  faults:
  - {id: lost, on: {call: create jobs, node: cp1}, do: {dropAnswer: {times: 1}}}
- name: delete
  force: true
  delete: {}
