version: 2
cluster: {forInstaller: true}
tasks:
- name: install
  install: {cmd: env, args: [-u, ANSIBLE_VARS_PLUGINS, ansible-playbook, site.yml]}
