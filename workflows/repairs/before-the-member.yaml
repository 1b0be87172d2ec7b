# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: The printed repairs work for commands that fail before a member is added
cluster:
  endpoint: first-node
  controlPlanes: 2
  discovery: token
  etcd:
    args: {quota-backend-bytes: 16777216}
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "control-planes:/usr/local/"}}

- name: leftovers of an init
  exec:
    nodes: cp2
    script: |
      touch /etc/kubernetes/manifests/kube-scheduler.yaml
      if kubeadm init --kubernetes-version "$(cat /kind/version)" --ignore-preflight-errors=SystemVerification,Swap; then exit 1; fi
      /kind/joinder explain /root/kubeadm.log | grep 'explain leftovers'
      /kind/joinder explain leftovers >/root/plan
      printed 'has a Ready Node'

- name: old data
  exec:
    nodes: cp2
    script: |
      mkdir -p /var/lib/etcd/member
- name: old data, join
  join:
    nodes: cp2
  expect:
    joins: {cp2: {fails: "is not empty"}}
- name: old data, explain
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
- name: old data, move
  exec:
    nodes: cp2
    script: |
      printed 'mv /var/lib'
      ls -d /var/lib/etcd-old-*/member

- name: missing role
  exec:
    nodes: cp1
    script: |
      kubectl -n kube-system delete rolebinding kubeadm:nodes-kubeadm-config
- name: missing role, join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      timeouts: {kubernetesAPICall: 3s}
  expect:
    joins: {cp2: {fails: "is forbidden"}}
- name: missing role, explain
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
- {name: "missing role, take the plan along", copy: {from: "cp2:/root/plan", to: "cp1:/root/"}}
- name: missing role, create
  exec:
    nodes: cp1
    script: |
      printed '>/root/stored.yaml'
      cp /root/stored.yaml /root/before.yaml
      printed upload-config
      printed '>/root/stored.yaml'
      diff /root/before.yaml /root/stored.yaml

- name: full database
  exec:
    nodes: cp1
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      while head -c 1000000 /dev/zero | tr "\0" x | etcdctl put filler; do :; done
  breaks: {nodes: cp1, harm: [alarm]}
- name: full database, join
  join:
    nodes: cp2
  expect:
    joins: {cp2: {fails: "alarm:NOSPACE"}}
- name: full database, explain
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
- {name: "full database, take the plan along", copy: {from: "cp2:/root/plan", to: "cp1:/root/"}}
- name: full database, make room
  exec:
    nodes: cp1
    script: |
      printed compact
      printed defrag
      printed disarm
- {name: it is back, wait: {until: api-server, nodes: cp1}}
- name: full database, reset
  exec:
    nodes: cp2
    script: |
      printed 'kubeadm reset'
  expect:
    members: {voters: 1, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}

- name: other name
  exec:
    nodes: cp2
    script: |
      echo "{{ .cluster.cp1.address }} api.other.test" >>/etc/hosts
- name: other name, join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      discovery:
        bootstrapToken: {apiServerEndpoint: "api.other.test:6443"}
      timeouts: {discovery: 8s}
  expect:
    joins: {cp2: {fails: "certificate is valid for"}}
- name: other name, explain
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
- {name: "other name, take the plan along", copy: {from: "cp2:/root/plan", to: "cp1:/root/"}}
- name: join again
  join: {nodes: cp2}
- name: other name, add it
  exec:
    nodes: cp1
    script: |
      KUBE_EDITOR="sed -i '0,/^      certSANs:/s//&\\n      - api.other.test/'" printed 'edit configmap'
- name: other name, issue the certificates
  exec:
    nodes: control-planes
    script: |
      printed printf NAME="$HOSTNAME"
      printed 'phase certs'
      until printed readyz; do sleep 2; done
      # it is still valid for the node's own address
      kubectl --kubeconfig /etc/kubernetes/scheduler.conf get --raw /readyz
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
