# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: kubernetes/kubeadm#3208
# good: kubernetes v1.34.4, v1.36.3
#
# kubeadm is killed at one of five boundaries of its work with etcd: before it asks for the member, when etcd has added it, when its
# manifest is written, before it asks for the promotion, when etcd has promoted it. The call is held until kubeadm is dead, so each
# boundary is hit however fast the machine is. kubeadm takes nothing back, and leaves: nothing, a learner without a name, one with a
# name (twice), a voter. The way around that ends well in all five: remove the member with `etcdctl`, run `kubeadm reset` on the node,
# and join again. A reset alone leaves the member in etcd and wipes its data: it finds its configuration by the Node object, which is
# not there yet ("failed to get node registration"). reset-takes-quorum.yaml shows what that costs. A learner without a name may stay:
# the next join takes it over.
version: 2
summary: kubeadm join is killed between two of its steps with etcd
vars: {kubernetes: "{{ resolve `default` }}"}
matrix:
  boundary: [before-add, added, manifest-written, before-promotion, promoted]
cluster:
  name: killed
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  timeouts: {etcdAPICall: 30s}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - id: killed
    on:
      call: '{{ if eq .vars.boundary "manifest-written" }}MemberList{{ else if eq .vars.boundary "before-add" "added" }}MemberAdd{{ else }}MemberPromote{{ end }}'
      nth: '{{ if eq .vars.boundary "manifest-written" }}4{{ else }}1{{ end }}'
      node: cp2
      at: '{{ if eq .vars.boundary "added" "promoted" }}answer{{ else }}request{{ end }}'
    do: {kill: {what: kubeadm, nodes: cp2}}
  expect:
    joins:
      cp2:
        fails: it was killed
        residue: '{{ if eq .vars.boundary "before-add" }}none{{ else if eq .vars.boundary "added" }}unnamed-learner{{ else if eq .vars.boundary "promoted" }}voter{{ else }}named-learner{{ end }}'
- name: its member is removed
  description: the one that is not this node's; a new voter must have been connected for 5 s before it can go
  timeout: 1m
  exec:
    nodes: first
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      id=$(etcdctl member list | awk -F ', ' -v own="$(uname -n)" '$3 != own {print $1}')
      until [ -z "$id" ] || etcdctl member remove "$id"; do sleep 1; done
  expect:
    members: {voters: 1, learners: 0}
- name: reset
  timeout: 3m
  reset: {nodes: cp2}
- name: again
  timeout: 5m
  join: {nodes: cp2}
  expect:
    joins: ok
    members: {voters: 2, learners: 0, started: 2}
- name: delete
  force: true
  delete: {}
