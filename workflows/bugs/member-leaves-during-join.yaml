# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# kubeadm writes the members that etcd has at `MemberAdd` into `--initial-cluster`. If one leaves before the new etcd has started, etcd
# refuses that list with "member count is unequal". Its learner stays, and blocks all other joins.
version: 2
summary: A control plane is reset while another one joins, and the new etcd member never starts
vars: {kubernetes: v1.36}
cluster:
  name: member-leaves
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  loadBalancer: false
  # in place of two minutes
  timeouts: {etcdAPICall: 60s}
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: join, error: is not started, residue: unnamed-learner}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: second control plane
  timeout: 5m
  join: {nodes: cp2}
  expect:
    members: {voters: 2}
    nodes: {ready: 2}
- name: meanwhile
  group:
    keepGoing: true
    tasks:
    - name: join
      timeout: 5m
      join: {nodes: cp3}
      faults:
      - {id: slow start, on: {call: MemberAdd, node: cp3, at: answer}, do: {pause: {what: kubelet, nodes: cp3}}, until: 15s}
      expect: {joins: ok}
    - name: reset
      timeout: 5m
      exec:
        nodes: cp2
        script: |
          until curl -fsS http://127.0.0.1:2381/metrics | grep -c '^etcd_network_known_peers.* 1$' | grep -qx 3; do sleep 0.1; done
          kubeadm reset --force 2>&1
- name: delete
  force: true
  delete: {}
