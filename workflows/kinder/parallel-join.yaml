# Run it: kinder test workflow workflows/kinder/parallel-join.yaml ./artifacts
# A Prow job for it: examples/kubeadm-ci
version: 1
summary: |
  Two control planes run kubeadm join at the same time.
vars:
  kubernetesVersion: "{{ resolve `default` }}"
  # an empty name means the image of the version
  image: ""
  clusterName: kinder-parallel-join
  controlPlaneNodes: 3
  workerNodes: 0
  nodes: 3
  voters: 3
  kubeadmVerbosity: 6
tasks:
- name: create-cluster
  description: |
    Containers only; kubeadm comes later
  cmd: kinder
  args:
  - create
  - cluster
  - --name={{ .vars.clusterName }}
  - "{{ if .vars.image }}--image={{ .vars.image }}{{ else }}--kubernetes={{ .vars.kubernetesVersion }}{{ end }}"
  - --control-plane-nodes={{ .vars.controlPlaneNodes }}
  - --worker-nodes={{ .vars.workerNodes }}
  - --loglevel=debug
  timeout: 5m
- name: init
  description: |
    kubeadm init on the first control plane
  cmd: kinder
  args:
  - do
  - kubeadm-init
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  timeout: 5m
- name: join
  description: |
    kubeadm join on both others at the same time
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    joins=()
    for n in 2 3; do
      kinder do kubeadm-join --name={{ .vars.clusterName }} --only-node={{ .vars.clusterName }}-control-plane-$n \
        --loglevel=debug --kubeadm-verbosity={{ .vars.kubeadmVerbosity }} &
      joins+=($!)
    done
    failed=0
    for join in "${joins[@]}"; do wait "$join" || failed=1; done
    exit "$failed"
  timeout: 10m
- name: loadbalancer
  description: |
    Each call of kubeadm-join leaves the other call's node out of the load balancer
  cmd: kinder
  args:
  - do
  - loadbalancer
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
- name: cluster-info
  description: |
    Nodes, pods and members, for people
  cmd: kinder
  args:
  - do
  - cluster-info
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
- import: check-tasks.yaml
- name: get-logs
  description: |
    Logs of all nodes
  cmd: kinder
  args:
  - export
  - logs
  - --loglevel=debug
  - --name={{ .vars.clusterName }}
  - "{{ .env.ARTIFACTS }}"
  force: true
  ignoreError: true
  timeout: 5m
- name: reset
  description: |
    kubeadm reset on all nodes
  cmd: kinder
  args:
  - do
  - kubeadm-reset
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  force: true
  timeout: 5m
- name: delete
  description: |
    Containers, network and kubeconfig
  cmd: kinder
  args:
  - delete
  - cluster
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  force: true
