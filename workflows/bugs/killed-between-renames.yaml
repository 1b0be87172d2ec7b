# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `upgradeComponent` first moves the old manifest away, and then the new one into its place. If kubeadm ends in between, the node has no
# manifest. The kubelet stops the API server, and the same command cannot complete the upgrade, although kubeadm's documentation says so.
#
# That moment is too short for a fault, so the workflow stretches it. With /etc/kubernetes/tmp on another file system kubeadm copies the
# files, and named pipes in place of the backup and of the new manifest make it wait. The workflow does not touch the manifest in use.
version: 2
summary: kubeadm is killed while it replaces the API server's manifest, and the upgrade cannot be repeated
vars: {from: v1.36, kubernetes: v1.37}
cluster:
  name: two-renames
  kubernetes: "{{ .vars.from }}"
  controlPlanes: 1
  fast: true
# the only API server is stopped
load: {off: true}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade again, error: has no manifest}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: install the new kubeadm
  timeout: 5m
  upgrade: {to: "{{ .vars.kubernetes }}", fails: it was killed}
  faults:
  - {id: early, on: {call: get configmaps/kubeadm-config}, do: {kill: {what: kubeadm, nodes: first}}}
- name: upgrade
  timeout: 10m
  exec:
    nodes: first
    script: |
      tmp=/etc/kubernetes/tmp
      mkdir -p $tmp
      mount -t tmpfs tmpfs $tmp

      kubeadm upgrade apply --yes --ignore-preflight-errors SystemVerification "$(kubeadm version -o short)" >/tmp/upgrade.log 2>&1 &
      await() { until grep -s "$1" /tmp/upgrade.log; do sleep 0.1; [ -e /proc/$! ] || { tail /tmp/upgrade.log; exit 2; }; done; }
      await 'Writing new Static Pod manifests'
      backup=$(echo $tmp/kubeadm-backup-manifests*)/kube-apiserver.yaml
      new=$(echo $tmp/kubeadm-upgraded-manifests*)/kube-apiserver.yaml
      mkfifo "$backup"

      await 'Moving new manifest to .*/kube-apiserver.yaml'
      mv "$new" /tmp/new.yaml
      mkfifo "$new"
      timeout 10 cat "$backup" >/tmp/backup.yaml || true
      sleep 2
      kill -KILL $!

      mv /tmp/new.yaml "$new"
      mv /tmp/backup.yaml "$backup"
      ls /etc/kubernetes/manifests
- name: the kubelet acts on the manifests
  wait: {time: 45s}
- name: upgrade again
  timeout: 10m
  exec:
    nodes: first
    script: |
      kubeadm upgrade apply --yes --ignore-preflight-errors SystemVerification "$(kubeadm version -o short)" 2>&1 && exit
      [ -e /etc/kubernetes/manifests/kube-apiserver.yaml ] || echo "the API server has no manifest"
    output: {lacks: [has no manifest], contains: [SUCCESS]}
- name: delete
  force: true
  delete: {}
