# The roles of Kubespray that set up etcd and the control plane. Its own cluster.yml would also change the host's kernel.
- name: Prepare the nodes
  hosts: all
  roles: [dynamic_groups, kubespray_defaults, network_facts]
  tasks:
  - name: Provide binaries and directories
    ansible.builtin.script: prepare-node.sh {{ kube_version }} {{ etcd_version }}

- name: Set up an etcd on the hosts
  hosts: etcd
  any_errors_fatal: true
  vars: {etcd_cluster_setup: true, etcd_events_cluster_setup: false}
  roles:
  - kubespray_defaults
  - {role: etcd, when: etcd_deployment_type == "host"}

- name: Set up the kubelets
  hosts: all
  any_errors_fatal: true
  roles: [kubespray_defaults, kubernetes/node]

- name: Set up the control plane
  hosts: kube_control_plane
  any_errors_fatal: true
  roles: [kubespray_defaults, kubernetes/control-plane]
