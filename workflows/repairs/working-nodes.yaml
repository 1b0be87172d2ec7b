# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: The commands of explain --live promote the learner of a working node, and let a node join again whose Node has outlived a reset
cluster:
  endpoint: first-node
  controlPlanes: 2
  workers: 1
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: join, join: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "all:/usr/local/"}}

- name: learner, stop the old member
  exec:
    nodes: cp2
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key ETCDCTL_ENDPOINTS=https://{{ .cluster.cp1.address }}:2379
      id=$(etcdctl member list | grep -F '//{{ .cluster.cp2.address }}:' | cut -d, -f1)
      until etcdctl member remove "$id"; do sleep 1; done
      mv /etc/kubernetes/manifests/etcd.yaml /root/
      while [ -n "$(crictl ps --name '^etcd$' -q)" ]; do sleep 1; done
      rm -r /var/lib/etcd/member
- name: learner, replace it by hand
  exec:
    nodes: cp2
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key ETCDCTL_ENDPOINTS=https://{{ .cluster.cp1.address }}:2379
      etcdctl member add {{ .cluster.cp2.name }} --learner --peer-urls=https://{{ .cluster.cp2.address }}:2380
      mv /root/etcd.yaml /etc/kubernetes/manifests/
      until ETCDCTL_ENDPOINTS=https://127.0.0.1:2379 etcdctl endpoint status; do sleep 1; done
  # the kubelet may take more than 10 s to start it
  breaks: {nodes: cp2, harm: [unstarted-learner]}
- name: learner, explain
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live | tee /root/plan
    output: {contains: [member promote], lacks: [kubeadm reset, member remove, delete node]}
- {name: "learner, take the plan along", copy: {from: "cp2:/root/plan", to: "cp1:/root/"}}
- name: learner, promote
  exec:
    nodes: cp1
    script: |
      printed --row repair
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}

- {name: "old Node, reset", reset: {nodes: worker1, only: [kubeadm]}}
- name: old Node, join
  join: {nodes: worker1}
  expect:
    joins: {worker1: {fails: already exists}}
- name: old Node, clean up
  exec:
    nodes: worker1
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
      printed 'kubeadm reset'
- {name: "old Node, take the plan along", copy: {from: "worker1:/root/plan", to: "cp1:/root/"}}
- name: old Node, delete
  timeout: 3m
  exec:
    nodes: cp1
    script: |
      printed 'delete node'
- name: old Node, join again
  join: {nodes: worker1}
  expect:
    nodes: {ready: 3}
