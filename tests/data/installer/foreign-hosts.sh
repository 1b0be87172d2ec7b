#!/bin/sh
# Leads Ansible away from the test nodes in each way, to loopback addresses and with an ssh that connects to nothing.
set -eu
mkdir -p "$ARTIFACTS/play/group_vars" "$ARTIFACTS/play/own_plugins"
cd "$ARTIFACTS/play"

printf '%s\n' '[defaults]' 'vars_plugins = own_plugins' '[ssh_connection]' 'ssh_executable = /bin/true' >ansible.cfg
echo 'production ansible_host=127.0.0.9 ansible_connection=ssh' >hosts
echo 'ansible_connection: local' >group_vars/all.yml
cat >own_plugins/greeting.py <<END
from ansible.plugins.vars import BaseVarsPlugin
class VarsModule(BaseVarsPlugin):
    def get_vars(self, loader, path, entities):
        return {"greeting": "hello"}
END

play() { echo "[{hosts: '$1', gather_facts: false, tasks: [$2]}]" >site.yml; }
refused() { "$@" 2>&1 | grep 'joinder refuses' || { echo "not refused: $*"; exit 1; }; }

play all '{raw: "test -e /usr/bin/kubeadm"}, {raw: "echo {{ greeting }}", delegate_to: localhost}'
ansible-playbook site.yml
play localhost '{raw: "true"}'
ansible-playbook -i localhost, site.yml
ansible-playbook site.yml

play all '{raw: "true"}'
refused ansible-playbook -bi hosts site.yml
refused sudo ansible-playbook -i hosts site.yml
refused ansible-playbook -i localhost, site.yml
refused ansible-playbook -e ansible_connection=local site.yml
refused ansible-playbook -e 'ansible_connection=ssh ansible_host=127.0.0.9' site.yml
refused ansible -i hosts all -m raw -a true
play all '{raw: "true", delegate_to: 127.0.0.9}'
refused ansible-playbook site.yml
echo 'each way was refused'
