# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: no report known; since kubernetes/kubernetes#143087
# good: kubernetes v1.36.3
# bad: kubernetes v1.36.8
#
# etcd's database reaches its size limit while kubeadm upgrades etcd. All members run and are connected, and kubeadm has its default timeouts.
# Each member lists the alarm NOSPACE in its status, so kubeadm takes the cluster for dead. It deletes the data of its member and copies its backup
# back, while etcd runs. At its next start etcd lacks what it has acknowledged, and panics: docs/findings/kubeadm-etcd-rollback.md.
version: 2
summary: etcd's database gets full during an upgrade, and kubeadm rolls back the data of a member, which then never starts again
# only some patch versions have the bug
vars: {kubernetes: v1.36.8}
cluster:
  name: rollback-full
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  # 16 MiB in place of 2 GiB, so that it is full within seconds
  etcd: {args: {quota-backend-bytes: 16777216}}
# a full etcd refuses all writes
load: {off: true}
# the alarm lasts until the end
invariants: {off: [no-alarm]}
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
  join: {}
  expect:
    nodes: {ready: 3}
- name: change etcd's manifest
  # as an upgrade to another version of etcd does
  exec:
    nodes: cp1
    script: |
      export KUBECONFIG=/etc/kubernetes/admin.conf
      kubectl -n kube-system get configmap kubeadm-config -o yaml |
        sed 's/^\( *\)dataDir: .*/&\n\1extraEnvs: [{name: UPGRADED, value: "1"}]/' | kubectl apply -f -
- name: upgrade
  timeout: 15m
  exec:
    nodes: cp3
    script: |
      # kubeadm renews etcd's own certificates meanwhile, and restarts this node's member
      cp /etc/kubernetes/pki/{etcd/ca.crt,apiserver-etcd-client.*} /tmp # AppArmor may keep curl out of /etc
      ask() { curl -sS --cacert /tmp/ca.crt --cert /tmp/apiserver-etcd-client.crt --key /tmp/apiserver-etcd-client.key "$1/v3/$2" -d "$3"; }
      other=$(ask https://127.0.0.1:2379 cluster/member/list '{}' | jq -r '.members[] | select(.name | endswith("-1")) | .clientURLs[0]')
      echo "{\"key\": \"$(echo -n large | base64)\", \"value\": \"$(head -c 1000000 /dev/zero | base64 -w 0)\"}" >/tmp/large.json

      kubeadm upgrade node --ignore-preflight-errors all >/tmp/upgrade.log 2>&1 &
      await() {
        while [ -e /proc/$! ] && ! grep -qs "$1" /tmp/upgrade.log; do sleep 0.1; done
        grep "$1" /tmp/upgrade.log || { tail /tmp/upgrade.log; exit 2; }
      }
      await 'Preparing for "etcd" upgrade'
      until ask "$other" kv/put @/tmp/large.json | grep 'database space exceeded'; do :; done
      full=$SECONDS
      await 'Failed to healthcheck'
      echo "$((SECONDS - full)) s after the database was full"

      # the rollback follows at once, unless this kubeadm has none
      sleep 2
      if grep 'Rolling back etcd data' /tmp/upgrade.log; then await 'Etcd data rollback successful'; fi
      # from here on kubeadm only waits for the alarm to end
      [ ! -e /proc/$! ] || kill $!
      grep '^\[upgrade/etcd\]' /tmp/upgrade.log
- name: restart etcd
  restart: {nodes: cp3, what: etcd}
- name: etcd answers
  exec:
    nodes: cp3
    script: |
      for _ in {1..10}; do
        sleep 2
        curl -fsS -m 2 'http://127.0.0.1:2381/health?exclude=NOSPACE' && exit
      done
      crictl logs "$(crictl ps -a --name '^etcd$' -q | head -n 1)" 2>&1 | grep ^panic
    output: {lacks: [tocommit], contains: ['"health":"true"']}
- name: delete
  force: true
  delete: {}
