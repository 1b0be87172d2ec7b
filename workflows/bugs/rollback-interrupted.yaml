# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: no report known; since kubernetes/kubernetes#143087
# good: kubernetes v1.36.3
# bad: kubernetes v1.37.3
#
# `rollbackEtcdData` deletes etcd's data, and then copies the backup. The manifest that an upgrade writes names only the node's own member.
# If kubeadm ends in between, etcd misses its files and ends too. It starts again as a new, empty cluster, with the old certificates and at
# the old address: docs/findings/kubeadm-etcd-rollback.md.
#
# That moment is too short for a fault, so the workflow stretches it: a named pipe in the backup makes kubeadm wait before its first file.
version: 2
summary: kubeadm is killed while it rolls back etcd's data, and the member starts an empty cluster
# only some patch versions have the bug
vars: {kubernetes: v1.37.3}
cluster:
  name: rollback-killed
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  fast: true
# these would be about two different clusters
load: {off: true}
invariants: {off: [one-cluster, one-leader, stable-leader]}
knownBad:
- kubeadm: {"1.35": ">=1.35.11", "1.36": ">=1.36.7", "1.37": ">=1.37.3", "1.38": ">=1.38.0"}
  issue: kubernetes/kubernetes#143087
  fails: {step: no second cluster, error: a cluster of its own, damage: [crash, second-cluster, wrong-answers]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    nodes: {ready: 2}
- name: upgrade
  timeout: 12m
  exec:
    nodes: cp2
    script: |
      # shorter than the default of 2 minutes
      cat >/tmp/upgrade.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: UpgradeConfiguration
      timeouts: {etcdAPICall: 2s}
      node: {ignorePreflightErrors: [all]}
      END
      kubeadm upgrade node --config /tmp/upgrade.yaml >/tmp/upgrade.log 2>&1 &
      await() {
        while [ -e /proc/$! ] && ! grep -qs "$1" /tmp/upgrade.log; do sleep 0.1; done
        grep "$1" /tmp/upgrade.log || { tail /tmp/upgrade.log; exit 2; }
      }
      await 'Preparing for "etcd" upgrade'
      mkfifo "$(echo /etc/kubernetes/tmp/kubeadm-backup-etcd*)/a-pipe"

      # the rollback follows at once, unless this kubeadm has none
      await 'Failed to healthcheck'
      sleep 2
      [ ! -e /proc/$! ] || kill -KILL $!
      grep initial-cluster /etc/kubernetes/manifests/etcd.yaml
      ls -A /var/lib/etcd
  faults:
  # the first two calls are the check before the upgrade; the next ones fail, so kubeadm takes the cluster for dead
  - {id: no status, on: {call: Status, node: cp2, nth: 3}, do: {refuse: {times: 1000, status: 13}}}
- name: etcd ends, and the kubelet starts it
  # etcd looks for old files every 30 s
  wait: {time: 50s}
- name: no second cluster
  timeout: 3m
  exec:
    nodes: cp2
    script: |
      until members=$(etcdctl --command-timeout 1s member list --consistency s -w json 2>/dev/null | jq -r '[.members[].name] | join(" ")'); do sleep 1; done
      echo "members: $members"
      [ "$members" != "$HOSTNAME" ] || echo "etcd leads a cluster of its own, at revision $(etcdctl get probe -w json | jq -r .header.revision)"
    output: {lacks: [a cluster of its own]}
- name: delete
  force: true
  delete: {}
