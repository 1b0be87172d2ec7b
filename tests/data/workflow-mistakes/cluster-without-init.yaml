version: 2
cluster: {controlPlanes: 3}
tasks:
- {name: clean up, cmd: sh, args: [-c, 'echo "kubectl would use $KUBECONFIG"']}
