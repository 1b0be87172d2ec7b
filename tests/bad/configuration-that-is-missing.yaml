version: 2
cluster: {kubeadm: parts/mine.yaml}
tasks:
- {name: init, init: {}}
