# yaml-language-server: $schema=../../schema/workflow.v2.json
# README.md, rows own-learner, own-learner-behind and own-learner-of-three: kubeadm was killed when its learner had started, and
# `kubeadm reset` takes the data away and leaves the member. The leader still takes it to have what it had. If that is 90 % of what the
# leader has by now, etcd promotes a member that does not run, or cannot.
version: 2
summary: A control plane joins again, whose learner had started and lost its data
vars: {kubernetes: "{{ resolve `default` }}"}
matrix: {row: [own-learner, own-learner-behind, own-learner-of-three]}
cluster:
  name: oracle-learner
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 4
  timeouts: {etcdAPICall: 30s, tlsBootstrap: 1m, discovery: 1m}
# 40 a second make a young log grow by far more than a tenth while the node is reset; without, 9000 entries before hide it
load: {rate: '{{ if eq .vars.row "own-learner-behind" }}40{{ else }}1{{ end }}'}
invariants: {failFast: false}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: second
  timeout: 5m
  join: {nodes: '{{ if eq .vars.row "own-learner-of-three" }}cp2{{ else }}worker1{{ end }}', allowEmpty: true}
- name: third
  timeout: 5m
  join: {nodes: '{{ if eq .vars.row "own-learner-of-three" }}cp3{{ else }}worker1{{ end }}', allowEmpty: true}
- name: a longer log
  timeout: 3m
  exec:
    nodes: first
    script: |
      {{ if ne .vars.row "own-learner-behind" }}
      # it also fails if it has written everything too slowly
      { etcdctl check perf --load=s || true; } | grep -a Throughput
      {{ else }}true{{ end }}
- name: a learner that had started
  timeout: 5m
  join: {nodes: cp4}
  faults:
  - {id: killed, on: {call: MemberPromote, node: cp4, at: request}, do: {kill: {what: kubeadm, nodes: cp4}}}
  expect:
    joins: {cp4: {fails: it was killed, residue: named-learner}}
- name: it runs for a while
  description: longer than the publish timeout of 7 s, so that its own status is seen
  wait: {time: 12s}
- name: reset
  timeout: 3m
  ignoreError: true
  reset: {nodes: cp4}
  breaks: {nodes: cp4, harm: [lost-member]}
- name: time passes
  wait: {time: '{{ if eq .vars.row "own-learner-behind" }}30s{{ else }}1s{{ end }}'}
- name: join
  timeout: 8m
  join: {nodes: cp4}
  # etcd may promote the member although it cannot run
  breaks: {nodes: cp4, harm: [crash, outage, lag]}
  expect:
    joins: oracle
- name: logs
  force: true
  ignoreError: true
  export: {}
- name: delete
  force: true
  delete: {}
