version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: sh, args: [-c, 'ANSIBLE_VARS_PLUGINS= ansible-playbook -i prod.ini -i $ANSIBLE_INVENTORY site.yml']}
