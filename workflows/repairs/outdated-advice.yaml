# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: A printed clean-up loses nothing if it has become wrong before it is pasted
cluster:
  endpoint: first-node
  controlPlanes: 3
  nodes:
  - nodes: control-planes
    files:
      /root/etcdctl.sh: |
        export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
        export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "control-planes:/usr/local/"}}

- name: only copy, another cluster leaves its data
  exec:
    nodes: cp2
    script: |
      mkdir /run/etcd-image
      ctr -n k8s.io images mount "$(ctr -n k8s.io images list -q | grep '/etcd:' | tail -n 1)" /run/etcd-image
      cat >/root/start-other-etcd <<'END'
      url=http://127.0.0.1:12379
      systemd-run --unit other /run/etcd-image/usr/local/bin/etcd --data-dir "$1" --listen-client-urls $url --advertise-client-urls $url \
        --listen-peer-urls http://127.0.0.1:12380
      until curl -fs $url/health; do sleep 1; done
      END
      sh /root/start-other-etcd /var/lib/etcd
      /run/etcd-image/usr/local/bin/etcdctl --endpoints http://127.0.0.1:12379 put only copy
      systemctl stop other
- name: only copy, join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      nodeRegistration:
        ignorePreflightErrors: [all]
        kubeletExtraArgs: [{name: network-plugin, value: cni}]
      timeouts: {etcdAPICall: 5s}
  expect:
    joins: {cp2: {fails: "is not started"}}
- name: only copy, clean up
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live | tee /root/plan
      printed --row 'clean up'
      sh /root/start-other-etcd "$(ls -d /root/before-reset-*)"
      [ "$(/run/etcd-image/usr/local/bin/etcdctl --endpoints http://127.0.0.1:12379 get only --print-value-only)" = copy ]
      systemctl stop other
  expect:
    members: {voters: 1, learners: 0}
    lostWrites: {max: 0}

- name: wrong order, join
  join:
    nodes: cp2
    kubeadm: &broken-kubelet |
      kind: JoinConfiguration
      nodeRegistration:
        kubeletExtraArgs: [{name: network-plugin, value: cni}]
      timeouts: {etcdAPICall: 5s}
  expect:
    joins: {cp2: {fails: "is not started"}}
- name: wrong order, the node reaches no API server and is reset first
  exec:
    nodes: cp2
    script: |
      nft 'table inet cut { chain out { type filter hook output priority 0; tcp dport 6443 reject with tcp reset; }; }'
      /kind/joinder explain --live | tee /root/plan
      printed 'kubeadm reset'
    exitCode: 1
    output: {contains: ["stopped: etcd has a member at"]}
- {name: "wrong order, take the plan along", copy: {from: "cp2:/root/plan", to: "cp1:/root/"}}
- name: wrong order, remove
  exec:
    nodes: cp1
    script: |
      printed 'member remove'
- name: wrong order, reset
  exec:
    nodes: cp2
    script: |
      printed 'kubeadm reset'
      nft delete table inet cut
  expect:
    members: {voters: 1, learners: 0}

- name: promoted, join
  join: {nodes: cp2, kubeadm: *broken-kubelet}
  expect:
    joins: {cp2: {fails: "is not started"}}
- name: promoted, the advice is printed and the kubelet is corrected
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain --live | tee /root/plan
      sed -i 's/--network-plugin=cni//' /var/lib/kubelet/kubeadm-flags.env
      # The API server would let the kubelet register, and that check would stop the block first.
      mv /etc/kubernetes/manifests/kube-apiserver.yaml /root/
      systemctl restart kubelet
- name: promoted, by somebody else
  exec:
    nodes: cp1
    script: |
      . /root/etcdctl.sh
      until etcdctl member promote "$(etcdctl member list | grep 'true$' | cut -d, -f1)"; do sleep 2; done
- name: promoted, paste
  exec:
    nodes: cp2
    script: |
      printed --row 'clean up'
    exitCode: 1
    output: {contains: ["stopped: etcd has no learner"]}
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
- name: promoted, new advice
  exec:
    nodes: cp2
    script: |
      systemctl stop kubelet
      mv /root/kube-apiserver.yaml /etc/kubernetes/manifests/
      /kind/joinder explain --live >/root/plan || [ $? = 102 ]
      printed --row 'clean up'
  expect:
    members: {voters: 1, learners: 0}
    lostWrites: {max: 0}

- {name: "voter down, two voters", join: {nodes: cp2}}
- name: voter down, a broken flag
  exec:
    nodes: cp3
    script: |
      mkdir /root/patches
      echo '[{op: add, path: /spec/containers/0/command/-, value: --cloud-provider=external}]' >/root/patches/kube-apiserver+json.yaml
- name: voter down, join
  join:
    nodes: cp3
    kubeadm: |
      kind: JoinConfiguration
      patches: {directory: /root/patches}
      timeouts: {tlsBootstrap: 10s}
  expect:
    joins: {cp3: {fails: "TLS bootstrap"}}
- name: voter down, the advice is printed
  exec:
    nodes: cp3
    script: |
      /kind/joinder explain --live | tee /root/plan
- name: voter down, paste
  exec:
    nodes: cp3
    script: |
      # The block asks the pod on cp1. If cp2 was the leader, the others elect a new one.
      sleep 10
      printed --row 'clean up'
    exitCode: 1
    output: {contains: ["stopped: too few of the other voters are healthy"]}
  faults:
  - {on: {after: 0s}, do: {pause: {what: etcd, nodes: cp2}}}
  expect:
    members: {voters: 3, learners: 0}
    lostWrites: {max: 0}
- name: voter down, paste when it is back
  exec:
    nodes: cp3
    script: |
      # etcd refuses a removal for 5 s after a member has reconnected.
      sleep 10
      printed --row 'clean up'
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
