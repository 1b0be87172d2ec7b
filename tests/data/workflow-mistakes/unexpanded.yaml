version: 2
cluster: {forInstaller: true, controlPlanes: 2}
tasks:
- {name: playbook, install: {cmd: ansible-playbook, args: [site.yml, -e, endpoint=$CLUSTER_ENDPOINT]}}
- {name: script file, install: {cmd: bash, args: [deploy.sh, "--masters=${CLUSTER_CONTROL_PLANES}"]}}
- {name: after the script, cmd: sh, args: [-ec, 'ls "$1"', sh, $ARTIFACTS/logs]}
- {name: in a group, group: {tasks: [{name: copy, cmd: cp, args: ["a", "backup${SUFFIX}"]}]}}
- {name: path of a program, cmd: sudo, args: [./deploy.sh, parser=/usr/bin/jq, tools/make, $(FIRST)]}
- {name: name of a program, cmd: python3, args: [deploy.py, --dir, deploy/ansible, $SECOND]}
env: {KUBECONFIG: /dev/null}
