version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: bash, args: [-c, 'echo "$CLUSTER_WORKERS" >log; ansible-playbook --inventory=prod.ini -e "vip=${CLUSTER_ENDPOINT%:*}" site.yml']}
