# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# kubeadm adds and promotes the etcd member before the kubelet has used the bootstrap token. If the token ends in between, etcd has a voter
# that never gets a Node. Without the Node, `kubeadm reset` does not remove that voter: see reset-takes-quorum.yaml.
version: 2
summary: The bootstrap token ends during a join, and leaves an etcd voter without a Node
vars: {kubernetes: v1.36}
cluster:
  name: token-ends
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  # in place of five minutes
  timeouts: {tlsBootstrap: 45s}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: join, error: failed while waiting for TLS bootstrap, residue: voter}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: meanwhile
  group:
    keepGoing: true
    tasks:
    - {name: join, timeout: 5m, join: {nodes: cp2}, expect: {joins: ok}}
    - name: delete the token
      timeout: 5m
      exec:
        nodes: cp2
        script: |
          until [ -e /etc/kubernetes/manifests/etcd.yaml ]; do sleep 0.1; done
          kubectl -n kube-system delete secrets --field-selector type=bootstrap.kubernetes.io/token
- name: delete
  force: true
  delete: {}
