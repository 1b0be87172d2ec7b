# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: What one more member costs the leader, before, while it learns, and as a voter; for n members and n + 1
# It reports and demands next to nothing: scripts/measure/etcd-tables prints the table from the events. 120 writes a second in all, shared out
# among the n voters' writers. From the promotion on the new voter has a writer too, so `voting` has 1/n more of them.
# an empty version is the default one
vars: {etcd: "", phase: 8s}
matrix:
  n: [1, 2, 3]
load: {rate: '{{ if eq .vars.n "1" }}120{{ else }}{{ if eq .vars.n "2" }}60{{ else }}40{{ end }}{{ end }}', valueSize: 256B}
cluster:
  etcd:
    members: "{{ .vars.n }}"
    nodes: '{{ if eq .vars.n "1" }}2{{ else }}{{ if eq .vars.n "2" }}3{{ else }}4{{ end }}{{ end }}'
    version: "{{ .vars.etcd }}"
tasks:
- name: init
  timeout: 1m
  init: {}
- name: before
  wait: {time: "{{ .vars.phase }}"}
- name: add
  timeout: 1m
  member: {add: {node: 'etcd{{ if eq .vars.n "1" }}2{{ else }}{{ if eq .vars.n "2" }}3{{ else }}4{{ end }}{{ end }}', within: 20s}}
- name: start
  timeout: 1m
  member: {start: {node: 'etcd{{ if eq .vars.n "1" }}2{{ else }}{{ if eq .vars.n "2" }}3{{ else }}4{{ end }}{{ end }}'}}
- name: learning
  wait: {time: "{{ .vars.phase }}"}
- name: promote
  timeout: 1m
  member: {promote: {node: 'etcd{{ if eq .vars.n "1" }}2{{ else }}{{ if eq .vars.n "2" }}3{{ else }}4{{ end }}{{ end }}', within: 20s}}
- name: voting
  wait: {time: "{{ .vars.phase }}"}
  expect:
    resources:
      etcd: {cpuSeconds: {max: 10m, over: run, of: leader}}
- name: delete
  force: true
  delete: {}
