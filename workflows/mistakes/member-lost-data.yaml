# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: A control plane is wiped and joins again, while its member is still in the list
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 3
  endpoint: first-node
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: second, join: {nodes: cp2}}
- {name: third, join: {nodes: cp3}, ignoreError: true}
- name: a new installation
  exec:
    nodes: cp3
    script: |
      kubeadm reset --force --skip-phases=remove-etcd-member
      rm -rf /var/lib/etcd
  breaks: {nodes: cp3, harm: [kill, outage]}
- name: its Node is deleted
  exec:
    nodes: cp1
    script: |
      kubectl delete node "{{ .cluster.cp3.name }}"
- name: join
  join:
    nodes: cp3
    kubeadm: |
      kind: JoinConfiguration
      timeouts: {tlsBootstrap: 20s, etcdAPICall: 5s}
  # the leader expects log entries that the member has lost
  breaks: {nodes: cp3, harm: [crash]}
  expect:
    joins: {cp3: {fails: "failed while waiting for TLS bootstrap"}}
- {name: clean up, repair: {}}
- name: join again
  join: {nodes: cp3}
  expect: {joins: ok}
