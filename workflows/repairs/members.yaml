# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: The commands of explain --live repair a worker, a learner, a second voter and an expired kubelet certificate
cluster:
  endpoint: first-node
  controlPlanes: 2
  workers: 1
  kubeadm: |
    kind: ClusterConfiguration
    etcd: {local: {dataDir: /var/etcd-data}}
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "all:/usr/local/"}}

- name: worker, join
  join:
    nodes: worker1
    kubeadm: |
      kind: JoinConfiguration
      nodeRegistration:
        kubeletExtraArgs: [{name: network-plugin, value: cni}]
      timeouts: {kubeletHealthCheck: 3s}
  expect:
    joins: {worker1: {fails: "kubelet"}}
- name: worker, clean up
  exec:
    nodes: worker1
    script: |
      /kind/joinder explain --live | tee /root/plan
      printed --row 'clean up'

- name: old data
  exec:
    nodes: cp2
    script: |
      mkdir -p /var/etcd-data/member
- {name: "old data, join", join: {nodes: cp2}, expect: {joins: {cp2: {fails: is not empty}}}}
- name: old data, clean up
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
      printed --row 'clean up'
      ls -d /var/etcd-data-old-*/member

- name: abandoned learner
  exec:
    nodes: cp1
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      etcdctl member add gone --learner --peer-urls=https://{{ .cluster.worker1.address }}:2380
  breaks: {nodes: worker1, harm: [unstarted-learner]}
- name: abandoned learner, join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      timeouts: {etcdAPICall: 3s}
  expect:
    joins: {cp2: {fails: "too many learner"}}
- name: abandoned learner, clean up
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live | tee /root/plan
      printed --row 'clean up'
  expect:
    members: {voters: 1, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}

- name: learner, join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      nodeRegistration:
        kubeletExtraArgs: [{name: network-plugin, value: cni}]
      timeouts: {etcdAPICall: 5s}
  expect:
    joins: {cp2: {fails: "is not started"}}
- {name: "learner, take the output along", copy: {from: "cp2:/root/kubeadm.log", to: "cp1:/root/"}}
- name: the only voter is not reset
  exec:
    nodes: cp1
    script: |
      /kind/joinder explain --live /root/kubeadm.log || [ $? = 102 ]
    output: {contains: [only voter], lacks: [kubeadm reset, member remove, delete node]}
- name: learner, clean up
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live | tee /root/plan
      printed --row 'clean up'
  expect:
    members: {voters: 1, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}

- name: voter, a removed flag
  exec:
    nodes: cp2
    script: |
      mkdir /root/patches
      echo '[{op: add, path: /spec/containers/0/command/-, value: --cloud-provider=external}]' >/root/patches/kube-apiserver+json.yaml
- name: voter, join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      patches: {directory: /root/patches}
      timeouts: {tlsBootstrap: 10s}
  expect:
    joins: {cp2: {fails: "TLS bootstrap"}}
- name: voter, clean up
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live /root/kubeadm.log | tee /root/plan
      printed --row 'clean up'
      ls /root/before-reset-*/member/snap/db /root/before-reset-*/kubernetes/pki/ca.key
      [ ! -e /var/etcd-data/member ]
  expect:
    members: {voters: 1, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}

- name: join again
  join: {nodes: [cp2, worker1]}
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
    nodes: {ready: 3}
- name: a node that has joined is not reset
  exec:
    nodes: [cp2, worker1]
    script: |
      if kubeadm join --config /kind/kubeadm.conf; then exit 1; fi
      /kind/joinder explain --live /root/kubeadm.log
    output: {contains: [has joined the cluster], lacks: [kubeadm reset, member remove, delete node]}

- name: the kubelet's certificate expires
  exec:
    nodes: cp2
    script: |
      current=/var/lib/kubelet/pki/kubelet-client-current.pem
      pem=$(openssl x509 -in $current -CA /etc/kubernetes/pki/ca.crt -CAkey /etc/kubernetes/pki/ca.key -days 0 && openssl pkey -in $current)
      echo "$pem" >$current
      sleep 2
      systemctl restart kubelet
- name: another kubelet's credentials are deleted
  exec:
    nodes: cp1
    script: |
      rm /etc/kubernetes/kubelet.conf /var/lib/kubelet/pki/kubelet-client-*
      systemctl restart kubelet
- name: new credentials
  exec:
    nodes: control-planes
    script: |
      /kind/joinder explain --live | tee /root/plan
      printed --row repair
      timeout 60 sh -c 'until kubectl --kubeconfig /etc/kubernetes/kubelet.conf get node "$(uname -n)"; do sleep 1; done'
      /kind/joinder explain --live || [ $? = 102 ]
    output: {contains: [no cause], lacks: [kubeadm reset, member remove, delete node]}
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
    nodes: {ready: 3}

- name: by hand, the reset is too early
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain clean-up >/root/plan
      printed 'peer=' ADDRESS={{ .cluster.cp2.address }} PEER={{ .cluster.cp1.address }}
    exitCode: 1
    output: {contains: ["stopped: {{ .cluster.cp2.name }} is a Ready Node"]}
- name: by hand, delete the Node and the member
  timeout: 6m
  exec:
    nodes: cp1
    script: |
      /kind/joinder explain clean-up >/root/plan
      printed 'get nodes'
      printed 'delete node' NAME={{ .cluster.cp2.name }}
      printed 'member remove' ADDRESS={{ .cluster.cp2.address }}
    output: {contains: [drained]}
- name: by hand, reset
  exec:
    nodes: cp2
    script: |
      rm -r /root/before-reset-*
      printed 'peer=' ADDRESS={{ .cluster.cp2.address }} PEER={{ .cluster.cp1.address }}
      ls /root/before-reset-*/member/snap/db
  expect:
    members: {voters: 1, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
