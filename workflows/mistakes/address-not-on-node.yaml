# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: The second control plane advertises an address that it does not have
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
  timeouts: {etcdAPICall: 20s}
  subnet: 10.213.251.0/24
# joinder knows a member by the address of its node.
invariants: {off: [initial-cluster]}
tasks:
- {name: init, timeout: 4m, init: {}}
- name: join
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      controlPlane:
        localAPIEndpoint: {advertiseAddress: 10.213.251.200}
  expect:
    joins: {cp2: {fails: "is not started"}}
- name: ask the node
  exec:
    nodes: cp2
    command: [/kind/joinder, explain, --live]
    output: {contains: [mistakes/address-not-on-node]}
- {name: clean up, repair: {}}
- name: join again
  join: {nodes: cp2}
  expect: {joins: ok}
