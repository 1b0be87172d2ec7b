# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# Before it restarts its etcd, kubeadm checks that a majority is healthy, and counts the member that it is about to stop. With one of three
# control planes down, the cluster has no quorum until this member is back. `kubeadm upgrade node` does not warn, and exits with 0.
#
# The first upgrade of a control plane that has joined always restarts etcd, because it changes `--initial-cluster`.
version: 2
summary: One of three control planes is down, and kubeadm upgrade node restarts a member that the quorum needs
vars: {kubernetes: v1.37}
cluster:
  name: takes-quorum
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  loadBalancer: false
# the script writes itself
load: {off: true}
knownBad:
- kubeadm: {"1.36": ">=1.36.1", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: upgrade, error: without a quorum}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {}
  expect:
    nodes: {ready: 3}
- name: a control plane is down
  fault: {id: down, do: {kill: {what: node, nodes: cp3}}}
- name: upgrade
  timeout: 12m
  exec:
    nodes: cp2
    script: |
      # kubeadm renews etcd's own certificates meanwhile
      cp /etc/kubernetes/pki/{etcd/ca.crt,apiserver-etcd-client.*} /tmp # AppArmor may keep curl out of /etc
      ask() { curl -fsS -m 2 --cacert /tmp/ca.crt --cert /tmp/apiserver-etcd-client.crt --key /tmp/apiserver-etcd-client.key "$1/v3/$2" -d "$3"; }
      first=$(ask https://127.0.0.1:2379 cluster/member/list '{}' | jq -r '.members[] | select(.name | endswith("-1")) | .clientURLs[0]')
      put() { ask "$first" kv/put '{"key": "cHJvYmU="}' &>/dev/null; }
      until put; do sleep 1; done
      etcd=$(pgrep -x etcd)

      # shorter than the default of 2 minutes, which each check waits for cp3
      cat >/tmp/upgrade.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: UpgradeConfiguration
      timeouts: {etcdAPICall: 2s}
      node: {ignorePreflightErrors: [SystemVerification]}
      END
      kubeadm upgrade node --config /tmp/upgrade.yaml 2>&1 &
      failed=0
      while [ -e /proc/$! ]; do
        put || failed=$((failed + 1))
        sleep 0.2
      done
      code=0; wait $! || code=$?

      echo "kubeadm ended with $code, and $failed writes to cp1 failed"
      [ -e "/proc/$etcd" ] || [ $failed = 0 ] || echo "kubeadm stopped etcd, and left the cluster without a quorum"
    output: {lacks: [without a quorum]}
- name: delete
  force: true
  delete: {}
