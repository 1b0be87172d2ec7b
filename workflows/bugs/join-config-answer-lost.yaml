# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.37.3
#
# kubeadm retries the reads of these two ConfigMaps for 350 ms (`GetConfigMapWithShortRetry`), but waits 10 s for each response. So a request
# that times out is never retried. The join has changed nothing by then, and can be run again.
version: 2
summary: The response with a component's configuration is lost, and the join fails
vars: {kubernetes: v1.36}
matrix:
  configMap: [kube-proxy, kubelet-config]
cluster:
  name: config-lost
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: join, error: failed to get component configs}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  faults:
  - {id: lost, on: {call: "get configmaps/{{ .vars.configMap }}", node: cp2}, do: {dropAnswer: {times: 1}}}
  expect: {joins: ok}
- name: delete
  force: true
  delete: {}
