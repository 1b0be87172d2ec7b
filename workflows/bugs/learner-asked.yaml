# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3287
# good: kubernetes v1.35.4, v1.36.3, v1.37.2, v1.37.3
# bad: kubernetes v1.34.0, v1.34.4
#
# Before k/k 137251 kubeadm put the address of the learner that it had just added among its client's endpoints. As soon as the
# learner serves, every other call goes there, and is refused: "rpc not supported for learner". A join that is quick does not meet
# it, since a new member serves nobody before it has published its name, up to 7 s (workflows/etcd/publish-timeout.yaml); so the
# promotion is held up here: calls to the first member are refused, thirty times, half a second apart. The join ends well all the
# same, since half of the calls go to the right one. Seen by the proxy, too: invariant `endpoints`.
version: 2
summary: A control plane joins, and kubeadm must not send requests to the new etcd learner
vars: {kubernetes: v1.36.3}
cluster:
  name: learner-asked
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.34": "<=1.34.4"}
  issue: kubernetes/kubeadm#3287
  fails: {step: join, error: rpc not supported for learner}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2, watchCalls: true}
  faults:
  - {id: again, on: {call: MemberPromote, node: cp2, endpoint: first}, do: {refuse: {times: 30}}}
  expect:
    joins: ok
    members: {voters: 2, learners: 0}
    logs: {kubeadm: {none: [rpc not supported for learner]}}
- name: delete
  force: true
  delete: {}
