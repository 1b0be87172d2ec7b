# yaml-language-server: $schema=../../schema/workflow.v2.json
# Without an `advertiseAddress`, kubeadm takes the address of the interface with the default route. The members then reach each other
# from addresses that are not in their certificates. etcd accepts such a peer only if its name resolves to that address, which here
# is true of the new member alone: it publishes its name, but refuses the leader's snapshot.
version: 2
summary: The second control plane advertises the address of another network than the first
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
  secondInterface: {defaultRoute: true}
  timeouts: {etcdAPICall: 25s}
tasks:
- {name: init, timeout: 4m, init: {}}
- name: join
  timeout: 3m
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      controlPlane:
        localAPIEndpoint: {advertiseAddress: null}
  expect:
    joins: {cp2: {fails: in sync with leader, residue: named-learner}}
    logs: {etcd: {some: [does not match any of DNSNames]}}
- {name: clean up, repair: {}}
- name: join again
  join: {nodes: cp2}
  expect: {joins: ok}
