version: 1
summary: |
  Two control planes run kubeadm join at the same time, with the latest build of Kubernetes.
vars:
  kubernetesVersion: "{{ resolve `ci/latest` }}"
  baseImage: kindest/base:v20260214
  image: kindest/node:test
tasks:
- name: pull-base-image
  cmd: docker
  args:
  - pull
  - "{{ .vars.baseImage }}"
- name: add-kubernetes
  cmd: kinder
  args:
  - build
  - node-image-variant
  - --base-image={{ .vars.baseImage }}
  - --image={{ .vars.image }}
  - --with-init-artifacts={{ .vars.kubernetesVersion }}
  - --loglevel=debug
  timeout: 15m
- import: parallel-join.yaml
