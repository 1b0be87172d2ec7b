version: 1
summary: |
  Imported by the workflows parallel-join-*: two control-plane nodes run kubeadm join at the same time.
  etcd admits one learner, so one kubeadm has to wait until the other has promoted its member.
vars:
  # the importing workflow sets the version
  kubernetesVersion: v1.36.0
  baseImage: kindest/base:v20260214-ea8e5717
  image: kindest/node:test
  clusterName: kinder-parallel-join
  kubeadmVerbosity: 6
tasks:
- name: pull-base-image
  cmd: docker
  args:
  - pull
  - "{{ .vars.baseImage }}"
- name: add-kubernetes
  cmd: kinder
  args:
  - build
  - node-image-variant
  - --base-image={{ .vars.baseImage }}
  - --image={{ .vars.image }}
  - --with-init-artifacts={{ .vars.kubernetesVersion }}
  - --loglevel=debug
  timeout: 15m
- name: create-cluster
  cmd: kinder
  args:
  - create
  - cluster
  - --name={{ .vars.clusterName }}
  - --image={{ .vars.image }}
  - --control-plane-nodes=3
  - --loglevel=debug
  timeout: 5m
- name: init
  cmd: kinder
  args:
  - do
  - kubeadm-init
  - --name={{ .vars.clusterName }}
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  - --loglevel=debug
  timeout: 5m
- name: join
  description: |
    kubeadm join on both other nodes at the same time
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    joins=()
    for n in 2 3; do
      kinder do kubeadm-join --name={{ .vars.clusterName }} --only-node={{ .vars.clusterName }}-control-plane-$n \
        --kubeadm-verbosity={{ .vars.kubeadmVerbosity }} --loglevel=debug &
      joins+=($!)
    done
    failed=0
    for join in "${joins[@]}"; do wait "$join" || failed=1; done
    exit "$failed"
  timeout: 10m
- name: loadbalancer
  description: |
    Each call of kubeadm-join has left the other call's node out of the load balancer
  cmd: kinder
  args:
  - do
  - loadbalancer
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
- name: check-members
  description: |
    Each member of etcd lists three started voters and nothing else
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    pki=/etc/kubernetes/pki/etcd
    for n in 1 2 3; do
      node={{ .vars.clusterName }}-control-plane-$n
      etcd=$(docker exec "$node" crictl ps --quiet --name '^etcd$')
      members=$(docker exec "$node" crictl exec "$etcd" etcdctl member list \
        --cacert=$pki/ca.crt --cert=$pki/peer.crt --key=$pki/peer.key)
      printf '%s lists:\n%s\n' "$node" "$members"
      # the last column says whether the member is a learner
      [ "$(grep -c ', started, .*, false$' <<<"$members")" = 3 ]
      [ "$(wc -l <<<"$members")" = 3 ]
    done
- name: get-logs
  cmd: kinder
  args:
  - export
  - logs
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  - "{{ .env.ARTIFACTS }}"
  force: true
  ignoreError: true
  timeout: 5m
- name: reset
  cmd: kinder
  args:
  - do
  - kubeadm-reset
  - --name={{ .vars.clusterName }}
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  - --loglevel=debug
  force: true
- name: delete
  cmd: kinder
  args:
  - delete
  - cluster
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  force: true
