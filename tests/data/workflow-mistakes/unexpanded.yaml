version: 2
cluster: {forInstaller: true, controlPlanes: 2}
tasks:
- {name: playbook, install: {cmd: ansible-playbook, args: [site.yml, -e, endpoint=$CLUSTER_ENDPOINT]}}
- {name: script file, install: {cmd: bash, args: [deploy.sh, "--masters=${CLUSTER_CONTROL_PLANES}"]}}
- {name: after the script, cmd: sh, args: [-ec, 'ls "$1"', sh, $ARTIFACTS/logs]}
- {name: in a group, group: {tasks: [{name: copy, cmd: cp, args: ["a", "backup${SUFFIX}"]}]}}
