version: 2
cluster: {kubeadm: ../config-mistakes/bad-token.yaml}
tasks:
- {name: init, init: {}}
