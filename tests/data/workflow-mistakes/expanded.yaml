version: 2
cluster: {forInstaller: true, controlPlanes: 2}
tasks:
- {name: shell, install: {cmd: bash, args: [-ec, 'deploy.sh "$CLUSTER_ENDPOINT"']}}
- {name: shell in a container, cmd: docker, args: [exec, node, /bin/sh, -c, 'echo ${HOME}']}
- {name: shell on a node, cmd: ssh, args: [node, 'echo $HOSTNAME']}
- {name: variables of awk, cmd: awk, args: ['{print $1, $NF}', file]}
- {name: no variables, cmd: grep, args: [-e, 'Ready$', -e, 'a$BC', -e, '\$HOME', -e, '$5', -e, '$$PID', file]}
- {name: launched, cmd: timeout, args: [5s, awk, '{print $NF}', file]}
