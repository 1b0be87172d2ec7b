# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.36.3, v1.37.3
#
# No fault is injected. The second control-plane node lacks a file that its API server needs, so its join fails after etcd has promoted its
# member, and before it has a Node. `kubeadm reset` then cannot read its configuration, removes no member, deletes the member's data, and exits
# with 0. Of two voters one is left, so etcd has lost its quorum for good. A kubeadm that removes the member, or refuses and changes nothing,
# passes. The safe way: docs/guides/recovery.md, "Reset a control plane".
version: 2
summary: A join fails because a file is missing, and the kubeadm reset after it costs etcd its quorum
vars: {kubernetes: v1.36}
cluster:
  name: reset-failed-join
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  endpoint: first-node
  timeouts: {tlsBootstrap: 30s}
  kubeadm: |
    kind: ClusterConfiguration
    apiServer:
      extraArgs: [{name: audit-policy-file, value: /etc/audit/policy.yaml}]
      extraVolumes: [{name: audit, hostPath: /etc/audit, mountPath: /etc/audit, pathType: DirectoryOrCreate}]
  nodes:
  - nodes: cp1
    files:
      /etc/audit/policy.yaml: |
        apiVersion: audit.k8s.io/v1
        kind: Policy
        rules: [{level: None}]
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: etcd has a quorum, error: the member is still in the list, damage: [crash, lost-member]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    joins: {cp2: {fails: failed while waiting for TLS bootstrap, residue: voter}}
- name: reset
  timeout: 5m
  exec:
    nodes: cp2
    script: |
      code=0; kubeadm reset --force 2>&1 || code=$?
      echo "kubeadm reset: exit code $code; in /var/lib/etcd: $(ls /var/lib/etcd)"
- name: etcd has a quorum
  timeout: 2m
  exec:
    nodes: cp1
    script: |
      for _ in {1..5}; do
        etcdctl --command-timeout 2s get probe -w json && exit
        sleep 1
      done
      # a member that is alone in its list leads
      if etcdctl endpoint status | grep 'no leader'; then echo 'the member is still in the list'; fi
    output: {lacks: [the member is still in the list], contains: [revision]}
- name: delete
  force: true
  delete: {}
