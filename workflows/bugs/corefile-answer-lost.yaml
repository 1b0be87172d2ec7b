# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# `migrateCoreDNSCorefile` writes the migrated Corefile once, and takes any error for a Corefile that cannot be migrated. If the answer is
# lost, kubeadm warns that it has retained the Corefile, which it has replaced. It leaves CoreDNS in the old version, and exits with 0.
#
# Only a changed Corefile of a CoreDNS older than 1.8.0 needs a migration. The nodes have no such image, so the workflow only gives the
# Deployment an old tag, from which kubeadm reads the version.
version: 2
summary: The answer to the migration of the Corefile is lost, and kubeadm leaves the new Corefile with the old CoreDNS
vars: {kubernetes: v1.37}
cluster:
  name: corefile-lost
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 1
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: CoreDNS fits its Corefile, error: half migrated}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: an old CoreDNS
  # the migration to 1.7.0 adds `max_concurrent`
  exec:
    nodes: first
    script: |
      container='{"name": "coredns", "image": "registry.k8s.io/coredns/coredns:1.6.9", "imagePullPolicy": "Never"}'
      kubectl -n kube-system patch deployment coredns -p "{\"spec\": {\"template\": {\"spec\": {\"containers\": [$container]} } } }"
      kubectl -n kube-system get configmap coredns -o yaml | sed 's/max_concurrent 1000/max_fails 3/' | kubectl replace -f -
- name: upgrade CoreDNS
  timeout: 3m
  exec: {nodes: first, command: [kubeadm, upgrade, node, phase, addon, coredns]}
  faults:
  - {id: lost, on: {call: update configmaps/coredns}, do: {dropAnswer: {times: 1}}}
- name: CoreDNS fits its Corefile
  exec:
    nodes: first
    script: |
      corefile=$(kubectl -n kube-system get configmap coredns -o 'jsonpath={.data.Corefile}')
      image=$(kubectl -n kube-system get deployment coredns -o 'jsonpath={..image}')
      if [[ $corefile == *max_concurrent* && $image == *:1.6.9 ]]; then
        echo "half migrated: the Corefile is new, and the image is $image"
      fi
    output: {lacks: [half migrated]}
- name: delete
  force: true
  delete: {}
