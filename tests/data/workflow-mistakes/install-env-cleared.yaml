version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: sh, args: [-c, 'env -i ansible-playbook -i "$ANSIBLE_INVENTORY" site.yml']}
