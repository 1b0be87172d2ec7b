# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `kubeadm upgrade apply` uploads the new version only after it has replaced the static pods. If it ends in between, `kubeadm upgrade node`
# reads the old version, puts the old API server back, and exits with 0. Kubernetes does not support that downgrade.
version: 2
summary: After an interrupted upgrade, kubeadm upgrade node returns to the old version and reports success
vars: {from: v1.36, kubernetes: v1.37}
cluster:
  name: goes-back
  kubernetes: "{{ .vars.from }}"
  etcd: {version: 3.6.16}
  controlPlanes: 1
# the only member is restarted
load: {off: true}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: the API server is new, error: has gone back}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: upgrade
  timeout: 15m
  upgrade: {to: "{{ .vars.kubernetes }}", fails: it was killed}
  faults:
  - {id: killed, on: {call: create configmaps/kubeadm-config}, do: {kill: {what: kubeadm, nodes: first}}}
- name: the API server is new
  timeout: 15m
  exec:
    nodes: first
    script: |
      image() { sed -n 's/^ *image: //p' /etc/kubernetes/manifests/kube-apiserver.yaml; }
      before=$(image)
      kubeadm upgrade node --ignore-preflight-errors all 2>&1
      [ "$(image)" = "$before" ] || echo "the API server has gone back from $before to $(image)"
    output: {lacks: [has gone back]}
- name: delete
  force: true
  delete: {}
