# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: kubernetes/kubernetes#138403
# good: kubernetes v1.36.3
# bad: kubernetes v1.31.4, v1.34.4
#
# One of three control planes loses its network while kubeadm restarts the etcd of another one. As soon as that runs again, two of three
# members are a majority. Affected versions of kubeadm want all three to answer: they take the cluster for dead, roll etcd back, and end with an error.
#
# cp1 leads after `init`. So when the leader changes, kubeadm has stopped the etcd of cp1, and its check follows.
version: 2
summary: A member that is down makes kubeadm roll back the upgrade of another one
# only some patch versions have the bug
vars: {kubernetes: v1.34.4}
cluster:
  name: one-down
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  kubeadm: |
    kind: UpgradeConfiguration
    timeouts: {etcdAPICall: 2s}
knownBad:
- kubeadm: {"1.31": ">=1.31.0", "1.32": ">=1.32.0", "1.33": "<1.33.12", "1.34": "<1.34.8", "1.35": "<1.35.5", "1.36": "<1.36.1"}
  issue: kubernetes/kubernetes#138403
  fails: {step: upgrade, error: fatal error}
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
- name: upgrade
  description: kubeadm before 1.31.6 and 1.32.2 ignores `etcdAPICall`, and its twenty attempts take 48 minutes
  timeout: '{{ if lt .vars.kubernetes "v1.33" }}1h{{ else }}15m{{ end }}'
  upgrade: {to: "{{ .vars.kubernetes }}", nodes: first}
  faults:
  - {id: down, on: {event: leader-changed}, do: {partition: {from: cp3, to: [cp1, cp2]}}}
- name: delete
  force: true
  delete: {}
