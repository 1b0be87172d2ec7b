# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: any-api-server: its discovery lacks /apis/batch/v1
# One API server gets another `--runtime-config` after it has joined, so every other request for a Job ends with 404.
version: 2
summary: One of two API servers does not serve an API group
cluster:
  controlPlanes: 2
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: turn the group off
  timeout: 3m
  exec:
    nodes: cp2
    script: |
      old=$(crictl ps -q --name kube-apiserver)
      sed '/^    - kube-apiserver$/a\    - --runtime-config=batch/v1=false' /etc/kubernetes/manifests/kube-apiserver.yaml >/root/new.yaml
      mv /root/new.yaml /etc/kubernetes/manifests/kube-apiserver.yaml
      until new=$(crictl ps -q --name kube-apiserver) && [ -n "$new" ] && [ "$new" != "$old" ]; do sleep 1; done
- name: it is ready
  wait: {until: api-server, nodes: cp2, within: 1m}
- name: delete
  force: true
  delete: {}
