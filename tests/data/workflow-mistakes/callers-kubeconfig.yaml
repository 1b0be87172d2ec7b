version: 2
tasks:
- {name: init, init: {}}
- {name: smoke, cmd: kubectl, args: [--kubeconfig, '{{ index .env "KUBECONFIG" }}', get, nodes]}
