# yaml-language-server: $schema=../../schema/workflow.v2.json
# kubeadm stands still for five seconds before it looks at etcd, and goes on; so does the kubelet when it has started the member. Not
# between the announcement and the promotion: a call to etcd that is under way then times out, and some versions of kubeadm do not
# retry one of them (../bugs/list-answer-lost.yaml).
version: 2
summary: kubeadm and the kubelet hang for some seconds during a join
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: pause
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: kubeadm, on: {phase: kubelet-start, node: cp2}, do: {pause: {what: kubeadm, nodes: cp2}}, until: 5s}
  - {id: kubelet, on: {event: member-started, node: cp2}, do: {pause: {what: kubelet, nodes: cp2}}, until: 3s}
  expect:
    joins: ok
    members: {voters: 2, learners: 0, within: 30s}
    nodes: {ready: 2}
- name: delete
  force: true
  delete: {}
