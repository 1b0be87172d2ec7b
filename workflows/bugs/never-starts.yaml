# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3269
# good: kubernetes v1.34.4, v1.35.4, v1.36.3, v1.37.2, v1.37.3
# bad: kubernetes v1.29.4, v1.31.4, v1.34.0
#
# The kubelet of the joining node hangs from the moment at which etcd is asked for the member, so its etcd never starts, and the join
# has to fail. Since kubernetes/kubernetes#136014 kubeadm says that the member is not started. Before, it asks for the promotion and
# repeats etcd's answer, "can only promote a learner member which is in sync with leader", which also stands for a learner that is
# behind. Both leave a learner without a name, which holds the slot (kubernetes/kubeadm#3208).
version: 2
summary: The kubelet of a joining node hangs, so its etcd member never starts
vars: {kubernetes: v1.36}
cluster:
  name: never-starts
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  # long enough for a member that starts; older versions lack this setting, and wait for two or three minutes
  kubeadm: |
    kind: JoinConfiguration
    {{ if ge .vars.kubernetes "v1.31" }}timeouts: {etcdAPICall: 20s}{{ end }}
knownBad:
- kubeadm: {"1.29": ">=1.29.0", "1.30": ">=1.30.0", "1.31": ">=1.31.0", "1.32": "<1.32.12", "1.33": "<1.33.8", "1.34": "<1.34.4", "1.35": "<1.35.1"}
  issue: kubernetes/kubeadm#3269
  fails: {step: join, error: in sync with leader, residue: unnamed-learner}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: asleep, on: {call: MemberAdd, node: cp2}, do: {pause: {what: kubelet, nodes: cp2}}, until: run-end}
  expect:
    joins: {cp2: {fails: is not started, residue: unnamed-learner}}
    members: {voters: 1, learners: 1, started: 1}
- name: delete
  force: true
  delete: {}
