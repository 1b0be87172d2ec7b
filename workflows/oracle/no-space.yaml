# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, row no-space: a member has raised the alarm NOSPACE (here by a call of etcd's own, nothing is filled). All members tell of it
# in their status, and nothing can be written until it is disarmed.
version: 2
summary: A control plane joins while an alarm NOSPACE stands
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: oracle-space
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
# etcd refuses all writes, with or without a join
load: {off: true}
# the alarm lasts until the end
invariants: {failFast: false, off: [no-alarm]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: ready
  timeout: 3m
  wait: {until: ready, nodes: first}
- name: alarm
  exec:
    nodes: first
    script: |
      # etcdctl cannot raise an alarm
      cp /etc/kubernetes/pki/etcd/{ca.crt,healthcheck-client.*} /tmp # AppArmor may keep curl out of /etc
      ask() { curl -sS --cacert /tmp/ca.crt --cert /tmp/healthcheck-client.crt --key /tmp/healthcheck-client.key "https://127.0.0.1:2379/v3/$1" -d "$2"; }
      id=$(ask maintenance/status '{}' | sed 's/.*"member_id":"\([0-9]*\)".*/\1/')
      ask maintenance/alarm "{\"action\": \"ACTIVATE\", \"memberID\": \"$id\", \"alarm\": \"NOSPACE\"}"
    output: {contains: [NOSPACE]}
- name: it is seen
  wait: {time: 3s}
- name: join
  timeout: 6m
  join: {nodes: cp2}
  expect:
    joins: oracle
- name: delete
  force: true
  delete: {}
