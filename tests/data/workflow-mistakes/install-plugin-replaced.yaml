version: 2
tasks:
- name: install
  install: {cmd: sh, args: [-c, 'ANSIBLE_VARS_PLUGINS=plugins ansible-playbook site.yml']}
