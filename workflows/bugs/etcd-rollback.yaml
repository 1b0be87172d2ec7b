# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: no report known; since kubernetes/kubernetes#143087
# good: kubernetes v1.37.2
# bad: kubernetes v1.37.3
#
# A control plane loses its network while kubeadm upgrades its etcd. kubeadm gives up, deletes etcd's data and copies its backup back, while etcd runs.
# It says that this succeeded, and etcd works on with the deleted files. At its next start etcd has the old data, which lacks what this member
# has acknowledged, and panics: docs/findings/kubeadm-etcd-rollback.md. In other versions the copy goes into another folder.
version: 2
summary: After a failed upgrade, kubeadm rolls back the data of one etcd member, which then never starts again
# only some patch versions have the bug
vars: {kubernetes: v1.37.3}
cluster:
  name: etcd-rollback
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
knownBad:
- kubeadm: {"1.35": ">=1.35.11", "1.36": ">=1.36.7", "1.37": ">=1.37.3", "1.38": ">=1.38.0"}
  issue: kubernetes/kubernetes#143087
  fails: {step: etcd answers, error: tocommit, damage: [crash]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: secondaries, order: parallel}
- name: change etcd's manifest
  # as an upgrade to another version of etcd does
  exec:
    nodes: cp1
    script: |
      export KUBECONFIG=/etc/kubernetes/admin.conf
      kubectl -n kube-system get configmap kubeadm-config -o yaml |
        sed 's/^\( *\)dataDir: .*/&\n\1extraEnvs: [{name: UPGRADED, value: "1"}]/' | kubectl apply -f -
- name: upgrade
  timeout: 10m
  exec:
    nodes: cp3
    exitCode: 1
    script: |
      # shorter than the defaults of 5 and 2 minutes
      cat >/tmp/upgrade.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: UpgradeConfiguration
      timeouts: {upgradeManifests: 30s, etcdAPICall: 2s}
      node: {ignorePreflightErrors: [all]}
      END
      kubeadm upgrade node --config /tmp/upgrade.yaml >/tmp/upgrade.log 2>&1 &
      await() {
        while [ -e /proc/$! ] && ! grep -qs "$1" /tmp/upgrade.log; do sleep 0.1; done
        grep "$1" /tmp/upgrade.log || { tail /tmp/upgrade.log; exit 2; }
      }
      await 'Moving new manifest to .*/etcd.yaml'
      iptables -I INPUT -i eth0 -j DROP
      iptables -I OUTPUT -o eth0 -j DROP
      await 'Failed to healthcheck'
      iptables -D INPUT -i eth0 -j DROP
      iptables -D OUTPUT -o eth0 -j DROP
      code=0; wait $! || code=$?
      grep '^\[upgrade/etcd\]' /tmp/upgrade.log
      exit $code
    output: {contains: [Failed to healthcheck]}
  breaks: {nodes: cp3, harm: [disruption]}
- name: restart etcd
  restart: {nodes: cp3, what: etcd}
- name: etcd answers
  exec:
    nodes: cp3
    script: |
      for _ in {1..10}; do
        sleep 2
        etcdctl --command-timeout 2s endpoint health 2>&1 && exit
      done
      crictl logs "$(crictl ps -a --name '^etcd$' -q | head -n 1)" 2>&1 | grep ^panic
    output: {lacks: [tocommit], contains: [is healthy]}
- name: delete
  force: true
  delete: {}
