# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# After it has restarted etcd, kubeadm waits until all pods with the label `component=etcd` in kube-system run, on any node. One that is
# Pending makes it put the old manifest back after five minutes. By then the cluster has the new minor version of etcd, so the old one does
# not start: docs/findings/kubeadm-upgrade-foreign-pod.md.
version: 2
summary: An unrelated pod is Pending, and kubeadm rolls back a finished upgrade of etcd, which then does not start
vars: {from: v1.36, kubernetes: v1.37}
cluster:
  name: foreign-pod
  kubernetes: "{{ .vars.from }}"
  etcd: {version: 3.6.16}
  controlPlanes: 1
  # in place of five minutes; the rollback still waits a quarter of an hour for etcd
  kubeadm: |
    kind: UpgradeConfiguration
    timeouts: {upgradeManifests: 90s}
# the only member is restarted
load: {off: true}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: etcd answers, error: is not supported, damage: [crash]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: a pod that cannot be scheduled
  exec:
    nodes: first
    script: |
      until kubectl -n kube-system get serviceaccount default; do sleep 1; done
      kubectl -n kube-system run backup --labels component=etcd --image none --overrides '{"spec": {"nodeSelector": {"role": "backup"}}}'
- name: upgrade
  timeout: 20m
  ignoreError: true
  upgrade: {to: "{{ .vars.kubernetes }}"}
- name: the kubelet acts on the manifest
  wait: {time: 45s}
- name: etcd answers
  exec:
    nodes: first
    script: |
      grep image: /etc/kubernetes/manifests/etcd.yaml
      for _ in {1..10}; do
        sleep 2
        curl -fsS -m 2 http://127.0.0.1:2381/health && exit
      done
      crictl logs "$(crictl ps -a --name '^etcd$' -q | head -n 1)" 2>&1 | grep -E '"(panic|fatal)"|^panic'
    # an upgrade that ends before etcd leaves the old one healthy
    output: {lacks: [is not supported, "etcd:3.6.16"], contains: ['"health":"true"']}
- name: delete
  force: true
  delete: {}
