version: 2
vars: {count: 2, nodes: "{{ .vars.count }}", user: root}
env: {REMOTE_USER: "{{ .vars.user }}"}
cluster: {controlPlanes: "{{ .vars.nodes }}"}
tasks:
- name: install
  install: {cmd: sh, args: [-c, 'ansible-playbook -i "$ANSIBLE_INVENTORY" -i groups.ini site.yml']}
  expect: {members: {voters: 2}, nodes: {ready: 2}}
- {name: again, install: {cmd: sh, args: [-c, "ansible-playbook -tinit site.yml | grep -i failed"]}}
- {name: hosts, install: {cmd: sh, args: [-c, 'ansible-playbook -i "${CLUSTER_CONTROL_PLANE_ADDRESSES%% *}," site.yml']}}
- {name: generated, install: {cmd: sh, args: [-c, 'printf "%s\n" $CLUSTER_CONTROL_PLANES >hosts; ansible-playbook -i hosts site.yml']}}
- {name: copied, install: {cmd: sh, args: [-c, 'ln -sf "$ANSIBLE_INVENTORY" inv/hosts.yaml; ansible-playbook -i inv site.yml']}}
- {name: own tool, install: {cmd: sh, args: [-c, './gen.py $CLUSTER_CONTROL_PLANE_ADDRESSES --out hosts; ansible-playbook -i hosts site.yml']}}
- {name: directory, install: {cmd: sh, args: [-c, 'ansible-playbook -i "$(dirname "$ANSIBLE_INVENTORY")" site.yml']}}
- {name: list, install: {cmd: sh, args: [-c, 'ansible-playbook -i "$(echo $CLUSTER_CONTROL_PLANE_ADDRESSES | tr " " ,)," site.yml']}}
- {name: loop, install: {cmd: sh, args: [-c, 'for h in $CLUSTER_CONTROL_PLANE_ADDRESSES; do ansible-playbook -i "$h," site.yml; done']}}
- {name: kept, install: {cmd: sudo, args: ["--preserve-env=ANSIBLE_INVENTORY,ANSIBLE_VARS_PLUGINS", ansible-playbook, site.yml]}}
- {name: quoted, install: {cmd: ansible-playbook, args: [site.yml, -e, "flags='-v -i eth0'"]}}
- {name: comment, install: {cmd: sh, args: [-c, "# was: ansible-playbook -i hosts site.yml\nansible-playbook site.yml"]}}
