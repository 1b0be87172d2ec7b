version: 2
tasks:
- name: install
  install: {cmd: sh, args: [-c, "cd deploy && ansible-playbook -vvi hosts site.yml"]}
