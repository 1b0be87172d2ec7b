# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubernetes#138390
# good: kubernetes v1.36.3, v1.37.2, v1.37.3
# bad: kubernetes v1.34.4, v1.35.4
#
# kubeadm is killed when etcd has promoted its member, and its etcd phase is run again. An affected version sees that the member votes,
# and asks for its promotion all the same, which etcd refuses until the time is up ("can only promote a learner member"). The others
# go on, and the remaining phases complete the join. They run as phases, because a plain `kubeadm join` would stop at the files that
# exist. The phase `etcd-join` needs Kubernetes 1.33.7, 1.34.3 or newer.
version: 2
summary: kubeadm's etcd phase is run again on a member that is a voter already
vars: {kubernetes: v1.36}
cluster:
  name: rerun
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.33": ">=1.33.8", "1.34": ">=1.34.4, <1.34.10", "1.35": ">=1.35.1, <1.35.7", "1.36": "<1.36.3"}
  issue: kubernetes/kubernetes#138390
  fails: {step: etcd-join again, error: can only promote a learner member}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - id: killed
    on: {call: MemberPromote, node: cp2, at: answer}
    do: {kill: {what: kubeadm, nodes: cp2}}
  expect:
    joins: {cp2: {fails: it was killed, residue: voter}}
- name: etcd-join again
  description: kubeadm waits two minutes for etcd, which are no part of this
  timeout: 4m
  exec:
    nodes: cp2
    script: |
      printf '\ntimeouts:\n  etcdAPICall: 20s\n' >>/kind/kubeadm.conf
      kubeadm join phase etcd-join --config /kind/kubeadm.conf
    output: {lacks: ["manifest file: etcdserver: can only promote a learner member"]}
- name: the rest
  timeout: 5m
  exec:
    nodes: cp2
    script: |
      kubeadm join --config /kind/kubeadm.conf \
        --skip-phases=preflight,control-plane-prepare,check-etcd,kubelet-start,etcd-join
  expect:
    members: {voters: 2, learners: 0, started: 2}
    nodes: {ready: 2}
- name: delete
  force: true
  delete: {}
