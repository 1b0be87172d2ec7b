# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# The phase `remove-etcd-member` deletes etcd's data, and leaves its manifest and the kubelet to a later phase. The manifest of the first
# control plane names only its own member. So if the reset ends between the two, the kubelet starts an etcd that founds a new, empty
# cluster, with the old certificates and at the old address: docs/findings/kubeadm-reset-empty-cluster.md.
version: 2
summary: kubeadm reset ends after its etcd phase, and the first control plane starts an empty etcd cluster
vars: {kubernetes: v1.36}
cluster:
  name: reset-empty
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  # the endpoint must outlive the first node
  loadBalancer: true
# These compare the members of one cluster. Whether there are two is what the task `no second cluster` checks.
load: {off: true}
invariants: {off: [one-cluster, one-leader, same-list, data-equal]}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: no second cluster, error: a cluster of its own, damage: [second-cluster, wrong-answers]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    members: {voters: 2}
    nodes: {ready: 2}
- name: the first part of a reset
  timeout: 5m
  exec: {nodes: cp1, command: [kubeadm, reset, phase, remove-etcd-member]}
- name: no second cluster
  timeout: 3m
  exec:
    nodes: cp1
    script: |
      while ((SECONDS < 60)); do
        sleep 1
        members=$(etcdctl --command-timeout 1s member list -w json 2>/dev/null | jq -r '[.members[].name] | join(" ")') || continue
        [ "$members" = "$HOSTNAME" ] || continue
        echo "etcd leads a cluster of its own, at revision $(etcdctl get probe -w json | jq -r .header.revision)"
        exit
      done
      # the kubelet may only be slow
      if [[ -e /etc/kubernetes/manifests/etcd.yaml && ! -e /var/lib/etcd/member ]] && systemctl is-active kubelet; then
        echo "the kubelet can still start etcd without its data"
        exit 1
      fi
    output: {lacks: [a cluster of its own]}
- name: delete
  force: true
  delete: {}
