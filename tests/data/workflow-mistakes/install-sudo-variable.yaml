version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: sh, args: [-c, '/usr/bin/sudo ansible-playbook -e vip=$CLUSTER_ENDPOINT site.yml']}
