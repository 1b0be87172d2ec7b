# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: kubernetes/kubeadm#3225 reports the same deletion, with external etcd
# bad: kubernetes v1.29.4, v1.30.3, v1.36.3
#
# `kubeadm reset` tries for 350 ms to read its configuration from the API server. Without it, kubeadm only warns: it removes no member from etcd,
# deletes the member's data all the same, and exits with 0. Of two voters one is left, so etcd has lost its quorum for good.
# A kubeadm that waits, or that refuses and changes nothing, passes. The safe way: docs/guides/recovery.md, "Reset a control plane".
version: 2
summary: The API server is away for two seconds while a healthy control plane is reset, and etcd loses its quorum
vars: {kubernetes: v1.36}
cluster:
  name: reset-no-api
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm:
    "1.29": ">=1.29.0"
    "1.30": ">=1.30.0"
    "1.31": ">=1.31.0"
    "1.32": ">=1.32.0"
    "1.33": ">=1.33.0"
    "1.34": ">=1.34.0"
    "1.35": ">=1.35.0"
    "1.36": ">=1.36.0"
    "1.37": ">=1.37.0"
    "1.38": ">=1.38.0"
  issue: kubernetes/kubeadm#3225
  fails: {step: etcd has a quorum, error: the member is still in the list, damage: [crash, lost-member]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    members: {voters: 2}
    nodes: {ready: 2}
- name: reset
  timeout: 5m
  exec:
    nodes: cp2
    script: |
      refuse='OUTPUT -p tcp --dport 6443 -m conntrack --ctstate NEW -j REJECT --reject-with tcp-reset'
      iptables -I $refuse
      kubeadm reset --force >/tmp/reset.log 2>&1 &
      # the two seconds begin when kubeadm asks, however slowly it starts
      until grep -qs 'Reading configuration' /tmp/reset.log || [ ! -e /proc/$! ]; do sleep 0.1; done
      sleep 2
      iptables -D $refuse
      code=0; wait $! || code=$?
      cat /tmp/reset.log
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
