# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: no report known; since kubernetes/kubernetes#143087
# good: kubernetes v1.37.2
# bad: kubernetes v1.37.3
#
# Two of three control planes lose their network while kubeadm upgrades the first one. kubeadm sees no majority, and puts the backup back that
# it made a moment before. After its next start, etcd has the old data. When one of the others returns, the two have a majority without the
# writes that were acknowledged between the backup and the outage: docs/findings/kubeadm-etcd-rollback.md.
version: 2
summary: After a failed upgrade, kubeadm rolls back the data of one etcd member, and acknowledged writes are gone
# only some patch versions have the bug
vars: {kubernetes: v1.37.3}
cluster:
  name: rollback-loss
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  kubeadm: |
    kind: UpgradeConfiguration
    timeouts: {etcdAPICall: 2s}
# the member has also forgotten its vote: a term can have two leaders
invariants: {off: [one-leader]}
knownBad:
- kubeadm: {"1.35": ">=1.35.11", "1.36": ">=1.36.7", "1.37": ">=1.37.3", "1.38": ">=1.38.0"}
  issue: kubernetes/kubernetes#143087
  fails: {step: the third returns, error: acknowledged writes are gone, damage: [lost-writes, stale-reads, broken-watch]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: change etcd's manifest
  # as an upgrade to another version of etcd does
  exec:
    nodes: cp1
    script: |
      export KUBECONFIG=/etc/kubernetes/admin.conf
      kubectl -n kube-system get configmap kubeadm-config -o yaml |
        sed 's/^\( *\)dataDir: .*/&\n\1extraEnvs: [{name: UPGRADED, value: "1"}]/' | kubectl apply -f -
# kubeadm lists the members and then checks their status: once before its backup, and once after etcd's restart. Each list is held
# until the partition is in place, because the check follows within milliseconds.
- name: the third will be cut off
  fault: {id: third, on: {call: MemberList, at: answer}, do: {partition: {from: cp3, to: [cp1, cp2]}}}
- name: the second will be cut off
  fault: {id: second, on: {call: MemberList, since: Status, at: answer}, do: {partition: {from: cp2, to: [cp1, cp3]}}}
- name: upgrade
  timeout: 20m
  upgrade: {to: "{{ .vars.kubernetes }}", nodes: first, fails: etcd}
- name: restart etcd
  restart: {nodes: first, what: etcd}
- name: the third returns
  heal: third
  expect:
    members: {voters: 3, within: 1m}
    lostWrites: {max: 0}
- name: delete
  force: true
  delete: {}
