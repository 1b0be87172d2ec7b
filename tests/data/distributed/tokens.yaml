# The shortest search, for scripts/verify distributed: this command makes one call, and does not retry it.
version: 2
summary: kubeadm lists the bootstrap tokens
cluster: {controlPlanes: 1}
tasks:
- {name: init, timeout: 8m, init: {}}
- {name: list, exec: {nodes: first, command: [kubeadm, token, list]}}
