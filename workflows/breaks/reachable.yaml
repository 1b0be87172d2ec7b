# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: reachable: cannot reach it at https://
# A patch excuses the difference in the manifest, but not that kubeadm on other nodes will look for the member at a closed port.
version: 2
summary: A joined control plane advertises a URL at which nothing listens
cluster:
  controlPlanes: 2
  loadBalancer: false
  kubeadm: |
    kind: JoinConfiguration
    patches: {directory: /patches}
tasks:
- name: init
  timeout: 5m
  init: {}
- name: write the patch
  exec:
    nodes: cp2
    script: |
      mkdir /patches
      cat >/patches/etcd.yaml <<END
      metadata:
        annotations:
          kubeadm.kubernetes.io/etcd.advertise-client-urls: https://$(uname -n):2479
      END
- name: join
  timeout: 5m
  join: {}
- name: delete
  force: true
  delete: {}
