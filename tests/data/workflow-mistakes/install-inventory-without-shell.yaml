version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: ansible-playbook, args: [-i, $ANSIBLE_INVENTORY, site.yml]}
