# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: any-api-server: cannot read a Secret that was written through
# The flag and the path are the same on both nodes, but the second one already encrypts with a key that the first one lacks.
version: 2
summary: One API server writes Secrets that the other cannot read
cluster:
  controlPlanes: 2
  kubeadm: |
    kind: ClusterConfiguration
    apiServer:
      extraArgs:
      - {name: encryption-provider-config, value: /etc/encryption/config.yaml}
      extraVolumes:
      - {name: encryption, hostPath: /etc/encryption, mountPath: /etc/encryption, readOnly: true, pathType: Directory}
  nodes:
  - nodes: cp1
    files:
      /etc/encryption/config.yaml: |
        apiVersion: apiserver.config.k8s.io/v1
        kind: EncryptionConfiguration
        resources:
        - resources: [secrets]
          providers:
          - aescbc:
              keys:
              - {name: old, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=}
  - nodes: cp2
    files:
      /etc/encryption/config.yaml: |
        apiVersion: apiserver.config.k8s.io/v1
        kind: EncryptionConfiguration
        resources:
        - resources: [secrets]
          providers:
          - aescbc:
              keys:
              - {name: new, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDI=}
              - {name: old, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=}
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: delete
  force: true
  delete: {}
