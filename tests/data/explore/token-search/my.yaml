version: 2
summary: The bootstrap tokens are listed
vars: {kubernetes: v1.36}
cluster: {kubernetes: "{{ .vars.kubernetes }}"}
tasks:
- {name: init, init: {}}
- {name: tokens, exec: {nodes: cp1, command: [kubeadm, token, list]}}
