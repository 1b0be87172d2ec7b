version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: ansible-playbook, args: [-i, hosts, site.yml, -e, endpoint=$CLUSTER_ENDPOINT]}
