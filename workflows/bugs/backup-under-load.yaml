# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubeadm#3324
# good: kubernetes v1.37.3
# bad: kubernetes v1.31.4, v1.37.2
#
# Before kubeadm upgrades etcd, it copies the data while etcd runs. When etcd has filled a file of its log, it renames the next one, which `cp`
# may have seen under its old name. The more is written and the slower the disk, the more often this happens. Here `cp` is stopped until etcd
# begins a new file. A fixed kubeadm copies without `cp`, and tries again.
version: 2
summary: kubeadm upgrade backs up etcd while a lot is written
vars: {kubernetes: v1.36}
cluster:
  name: backup-load
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm:
    "1.31": ">=1.31.0"
    "1.32": ">=1.32.0"
    "1.33": ">=1.33.0"
    "1.34": ">=1.34.0"
    "1.35": "<1.35.11"
    "1.36": "<1.36.7"
    "1.37": "<1.37.3"
  issue: kubernetes/kubeadm#3324
  fails: {step: upgrade, error: cannot stat}
tasks:
- name: init
  timeout: 4m
  init: {}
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
    nodes: cp1
    script: |
      wal=/var/lib/etcd/member/wal
      printf '%s\n' 'apiVersion: kubeadm.k8s.io/v1beta4' 'kind: UpgradeConfiguration' 'node: {ignorePreflightErrors: [all]}' >/tmp/upgrade.yaml
      kubeadm upgrade node --config /tmp/upgrade.yaml 2>&1 &
      kubeadm=$!
      put() { head -c 900000 /dev/urandom | base64 -w 0 | etcdctl put large; }
      files=$(ls $wal)
      while [ -e /proc/$kubeadm ]; do
        if cp=$(pgrep -x cp) && ls -l "/proc/$cp/fd" 2>/dev/null | grep -q "$wal/.*wal$"; then
          kill -STOP "$cp"
          while [ "$(ls $wal)" = "$files" ]; do put >/dev/null; done
          kill -CONT "$cp"
          break
        fi
      done
      wait $kubeadm || true
    output: {lacks: [cannot stat], contains: [successfully upgraded]}
- name: delete
  force: true
  delete: {}
