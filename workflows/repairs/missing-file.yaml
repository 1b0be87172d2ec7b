# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: The printed repair of a missing file, followed to its end, gives a complete control-plane node
cluster:
  controlPlanes: 2
  kubeadm: |
    kind: ClusterConfiguration
    apiServer:
      extraArgs:
      - {name: audit-policy-file, value: /etc/audit/policy.yaml}
      - {name: audit-log-path, value: "-"}
      extraVolumes:
      - {name: audit, hostPath: /etc/audit, mountPath: /etc/audit, readOnly: true, pathType: DirectoryOrCreate}
  nodes:
  - nodes: cp1
    files:
      /etc/audit/policy.yaml: |
        apiVersion: audit.k8s.io/v1
        kind: Policy
        rules: [{level: None}]
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "control-planes:/usr/local/"}}
- name: join
  timeout: 3m
  join:
    nodes: cp2
    kubeadm: |
      kind: JoinConfiguration
      timeouts: {tlsBootstrap: 15s}
  expect: {joins: {cp2: {fails: TLS bootstrap}}}
- {name: copy the file, copy: {from: "cp1:/etc/audit/policy.yaml", to: "cp2:/etc/audit/policy.yaml"}}
- name: the node works, but kubeadm has not marked it
  timeout: 4m
  wait: {until: ready, nodes: cp2, within: 3m}
- name: delete the Node and the member
  timeout: 6m
  breaks: {nodes: cp2, harm: [outage, crash]}
  exec:
    nodes: cp1
    script: |
      /kind/joinder explain missing-file >/root/plan
      printed 'delete node' NAME={{ .cluster.cp2.name }}
      printed 'member remove' ADDRESS={{ .cluster.cp2.address }}
- name: reset
  timeout: 3m
  exec:
    nodes: cp2
    script: |
      /kind/joinder explain missing-file >/root/plan
      printed 'peer=' ADDRESS={{ .cluster.cp2.address }} PEER={{ .cluster.cp1.address }}
      cat /root/plan
    output: {contains: [run the kubeadm command that has failed again]}
- name: join again
  timeout: 4m
  join: {nodes: cp2}
  expect:
    members: {voters: 2, learners: 0}
    nodes: {ready: 2}
- name: the node has its label and its taint
  exec:
    nodes: cp1
    script: kubectl get node {{ .cluster.cp2.name }} -o jsonpath='{.metadata.labels}{.spec.taints}'
    output: {contains: ['"node-role.kubernetes.io/control-plane":""', '"key":"node-role.kubernetes.io/control-plane"']}
