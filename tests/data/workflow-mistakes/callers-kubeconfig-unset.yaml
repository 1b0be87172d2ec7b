version: 2
tasks:
- {name: init, init: {}}
- {name: smoke, cmd: kubectl, args: [--kubeconfig, '{{ .env.KUBECONFIG }}', get, nodes]}
