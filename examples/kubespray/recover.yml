# The plays of Kubespray's recover-control-plane.yml that come before it installs new machines.
- name: Learn the addresses, also those of the lost nodes
  hosts: all
  gather_facts: false
  roles: [dynamic_groups]
  tasks:
  - name: Take them from the inventory
    ansible.builtin.set_fact: {main_ip: "{{ ip }}", main_access_ip: "{{ ip }}"}

- name: Recover etcd
  hosts: etcd[0]
  pre_tasks:
  - name: Copy the workflow's backup next to the inventory
    ansible.builtin.fetch: {src: /var/lib/etcd-backup.db, dest: "{{ inventory_dir }}/backup.db", flat: true}
  - name: Choose it as the snapshot
    ansible.builtin.set_fact: {etcd_snapshot: "{{ inventory_dir }}/backup.db"}
  roles: [kubespray_defaults, recover_control_plane/etcd]

- name: Recover the control plane
  hosts: kube_control_plane[0]
  roles: [kubespray_defaults, recover_control_plane/control-plane]
