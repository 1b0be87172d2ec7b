version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: no nodes, cmd: ./install.sh, watchKubeadm: true}
- {name: own step, init: {}, watchKubeadm: true}
- {name: arguments, install: {cmd: ansible-playbook site.yml}, expect: {joins: oracle}}
- {name: production, install: {cmd: ansible-playbook, args: [-i, prod.ini, site.yml]}}
