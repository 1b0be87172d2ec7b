# yaml-language-server: $schema=../../schema/workflow.v2.json
# Without an API server `kubeadm reset` removes no member from etcd, but deletes the member's data. Of two voters one is left, so etcd has
# lost its quorum. bugs/reset-while-api-is-away shows that two seconds without it are enough.
version: 2
summary: The endpoint refuses connections while a healthy control plane is reset
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: join, timeout: 5m, join: {nodes: cp2}}
- name: the API is away
  fault: {id: away, do: {partition: {from: cp2, to: cp1, ports: [6443], reject: true}}}
- name: reset
  exec:
    nodes: cp2
    command: [kubeadm, reset, --force]
    output: {contains: [Unable to fetch the kubeadm-config ConfigMap]}
  breaks: {nodes: cp2, harm: [crash, outage, lost-member]}
- name: the other member cannot become the leader
  wait: {time: 8s}
  expect:
    logs: {etcd: {some: [is starting a new election], none: [removed member]}}
