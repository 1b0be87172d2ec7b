# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3287
# good: kubernetes v1.35.4, v1.36.3, v1.37.2, v1.37.3
# bad: kubernetes v1.29.4, v1.31.4, v1.34.0, v1.34.4
#
# Before kubernetes/kubernetes#137251, kubeadm adds the address of its new learner to its client's endpoints. As soon as the learner
# serves, every other call goes there, and is refused: "rpc not supported for learner". A quick join does not meet this, because a new
# member serves nobody before it has published its name, up to 7 s (workflows/etcd/publish-timeout.yaml). So the promotion is delayed
# here: calls to the first member are refused for 30 s. The join succeeds all the same, because half of the
# calls go to the right member. The invariant `endpoints` finds the same in the proxy's record.
version: 2
summary: A control plane joins, and kubeadm must not send requests to the new etcd learner
vars: {kubernetes: v1.36}
cluster:
  name: learner-asked
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.29": ">=1.29.0", "1.30": ">=1.30.0", "1.31": ">=1.31.0", "1.32": ">=1.32.0", "1.33": "<1.33.10", "1.34": "<1.34.6", "1.35": "<1.35.3"}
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
  - {id: again, on: {call: MemberPromote, node: cp2, endpoint: first}, do: {refuse: {times: 1000}}, until: 30s}
  expect:
    joins: ok
    members: {voters: 2, learners: 0}
    logs: {kubeadm: {none: [rpc not supported for learner]}}
- name: delete
  force: true
  delete: {}
