# For `scripts/verify machines`: the features that depend most on the engine and the kernel, in the smallest cluster.
# The pulled image has another etcd, so joinder derives an image from it.
version: 2
summary: One node with a derived image and two interfaces survives a refused call, a slow disk and a power failure
vars: {etcd: 3.6.16}
cluster:
  name: one-node
  etcd: {version: "{{ .vars.etcd }}"}
  secondInterface: {}
# the only member waits for its disk, and restarts
invariants: {off: [write-gap, stable-leader]}
tasks:
- name: init with a refused call
  timeout: 5m
  init: {}
  faults:
  - {id: refused, on: {call: create configmaps, node: cp1}, do: {refuse: {status: 503}}}
- name: etcd is replaced
  exec: {nodes: first, script: "crictl exec $(crictl ps --name etcd -q) etcd --version", output: {contains: ["{{ .vars.etcd }}"]}}
- name: eth0 has the node's address
  exec: &interfaces
    nodes: first
    script: |
      address=$(sed -n 's/.*--advertise-address=//p' /etc/kubernetes/manifests/kube-apiserver.yaml)
      ip -4 address show eth0 | grep -F "inet $address/" && ip -4 address show eth1 | grep inet
- name: slow disk
  wait: {time: 6s}
  faults:
  - {id: slow, on: {after: 1s}, do: {diskSlow: {nodes: first, rate: 64KiB}}, until: 4s}
  expect:
    progress: {within: 1m}
- name: let the files reach the disks
  exec: {nodes: first, command: [sync, --file-system, /etc/kubernetes, /var/lib/etcd]}
- name: power failure
  timeout: 5m
  wait: {time: 5s}
  faults:
  - {id: dark, on: {after: 2s}, do: {powerOff: {}}}
  expect:
    nodes: {ready: 1, within: 4m}
    lostWrites: {max: 0}
    progress: {within: 3m}
- name: eth0 has it after the restart too
  exec: *interfaces
