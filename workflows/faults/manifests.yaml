# yaml-language-server: $schema=../../schema/workflow.v2.json
# Between the moment at which kubeadm has written etcd's manifest and the start of the pod, the manifest becomes another one: an image
# that is not there, or a flag that etcd does not know. etcd never starts, and what kubeadm leaves is a learner without a name.
version: 2
summary: The manifest of the joining member's etcd has a missing image, or an unknown flag
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: manifests
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  timeouts: {etcdAPICall: 30s}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: no image
  timeout: 5m
  join: {nodes: cp2}
  faults:
  # otherwise the kubelet can start etcd before the manifest is changed
  - {id: wait-for-image, on: {call: MemberAdd, node: cp2}, do: {pause: {what: kubelet, nodes: cp2}}, until: 8s}
  - {id: no-image, on: {event: learner-announced}, do: {manifest: {nodes: cp2, of: etcd, image: nowhere.invalid/etcd:none}}}
  expect:
    joins: {cp2: {fails: is not started, residue: unnamed-learner}}
- name: repair
  timeout: 3m
  repair: {}
- name: no such flag
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: wait-for-flag, on: {call: MemberAdd, node: cp2}, do: {pause: {what: kubelet, nodes: cp2}}, until: 8s}
  - {id: no-such-flag, on: {event: learner-announced}, do: {manifest: {nodes: cp2, of: etcd, flag: --no-such-flag=1}}}
  expect:
    joins: {cp2: {fails: is not started, residue: unnamed-learner}}
- name: delete
  force: true
  delete: {}
