# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: no report known
# good: kubernetes v1.34.4, v1.36.3
#
# kubeadm is killed when etcd has promoted its member, and the documented `kubeadm reset` is run at once. The Node object is not
# there yet, so the reset does not find its configuration ("failed to get node registration"), removes no member, and wipes its
# data: of two voters one is left, and etcd has lost its quorum for good. When the kubelet, which needs no kubeadm for it, has
# registered the node, the same reset removes the member first, and all is well.
version: 2
summary: A member has just got its vote, and kubeadm reset wipes its data without taking it out
vars: {kubernetes: "{{ resolve `default` }}"}
matrix:
  reset: [at-once, when-registered]
cluster:
  name: reset-quorum
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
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
- name: its Node object
  description: the kubelet registers the node by itself, without kubeadm
  timeout: 2m
  exec:
    nodes: first
    env: {RESET: "{{ .vars.reset }}"}
    script: |
      [ "$RESET" = when-registered ] || exit 0
      until [ "$(kubectl get nodes -o name | wc -l)" = 2 ]; do sleep 1; done
- name: reset
  description: nobody is left who could say that the member is gone, so that the step fails where the quorum is
  timeout: 3m
  ignoreError: '{{ eq .vars.reset "at-once" }}'
  reset: {nodes: cp2}
  # only at once; the next task checks that the other case keeps its quorum
  breaks: {nodes: cp2, harm: [outage, lost-member]}
- name: does etcd answer
  timeout: 1m
  exec:
    nodes: first
    exitCode: '{{ if eq .vars.reset "at-once" }}1{{ else }}0{{ end }}'
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      etcdctl member list 2>&1
    output: {contains: ['{{ if eq .vars.reset "at-once" }}deadline exceeded{{ else }}started{{ end }}']}
- name: delete
  force: true
  delete: {}
