# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: kubernetes-sigs/cluster-api#13221, kubernetes/kubeadm#3208
# good: kubernetes v1.34.4, v1.36.3
#
# A node is destroyed at the moment when etcd has added its member. The learner without a name stays, nobody will ever start it, and
# no other node can join: "too many learner members in cluster", until its time is up (20 s here, two minutes by default). kubeadm
# takes nothing back, and whoever searches for a member with the node's name finds none. The way around is to remove the learner by
# its id; then the other node joins.
version: 2
summary: A joining node dies after etcd has added its member, and no other node can join
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: orphan
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  loadBalancer: false
  timeouts: {etcdAPICall: 20s}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: the node ends
  timeout: 3m
  join: {nodes: cp2}
  breaks: {nodes: cp2, harm: [failed-kubeadm, unstarted-learner]}
  faults:
  - id: gone
    on: {call: MemberAdd, node: cp2, at: answer}
    do: {kill: {what: node, nodes: cp2}}
    until: run-end
  ignoreError: true
- name: another one joins
  timeout: 4m
  join: {nodes: cp3}
  expect:
    joins: {cp3: {fails: too many learner members in cluster, residue: none}}
    members: {voters: 1, learners: 1, started: 1}
- name: the learner is removed
  timeout: 1m
  exec:
    nodes: first
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      id=$(etcdctl member list | sed -n 's/, unstarted, .*//p')
      etcdctl member remove "$id"
- name: reset
  timeout: 3m
  reset: {nodes: cp3}
- name: it joins
  timeout: 5m
  join: {nodes: cp3}
  expect:
    joins: ok
    members: {voters: 2, learners: 0, started: 2}
- name: delete
  force: true
  delete: {}
