# install.sh as a playbook, for stacked etcd and nodes with `forInstaller`. joinder's inventory has the groups and the variables `cluster_*`.
- name: Initialize the first control-plane node
  hosts: control_planes[0]
  gather_facts: false
  become: true
  tasks:
  - name: Create a key for the certificates
    ansible.builtin.command: kubeadm certs certificate-key
    register: certificate_key

  - name: Write kubeadm's configuration
    ansible.builtin.copy:
      dest: /root/kubeadm.yaml
      mode: "0600"
      content: |
        apiVersion: kubeadm.k8s.io/v1beta4
        kind: InitConfiguration
        certificateKey: "{{ certificate_key.stdout }}"
        ---
        apiVersion: kubeadm.k8s.io/v1beta4
        kind: ClusterConfiguration
        kubernetesVersion: {{ cluster_kubernetes_version }}
        controlPlaneEndpoint: "{{ cluster_endpoint }}"

  - name: Initialize, with one retry
    block:
    - &init
      name: Run kubeadm init
      ansible.builtin.command: kubeadm init --config /root/kubeadm.yaml --upload-certs
    rescue:
    - &reset
      name: Reset the node
      # kubeadm deletes the data before it stops the kubelet, which may start etcd once more in between.
      ansible.builtin.shell: kubeadm reset --force && rm -rf /var/lib/etcd/member
    - *init

  - name: Create a token
    ansible.builtin.command: kubeadm token create --print-join-command
    register: join_command
    until: join_command is succeeded
    retries: 3

- name: Join the other nodes
  hosts: control_planes[1:],workers
  serial: 1
  gather_facts: false
  become: true
  vars:
    first: "{{ groups.control_planes[0] }}"
    pki: /etc/kubernetes/pki/etcd
    etcdctl: etcdctl --cacert {{ pki }}/ca.crt --cert {{ pki }}/peer.crt --key {{ pki }}/peer.key
    control_plane_flags: --control-plane --certificate-key {{ hostvars[first].certificate_key.stdout }} --apiserver-advertise-address {{ ip }}
  tasks:
  - name: Join, with one retry
    when: inventory_hostname != first
    block:
    - &join
      name: Run kubeadm join
      ansible.builtin.command: >-
        {{ hostvars[first].join_command.stdout }}
        {{ control_plane_flags if 'control_planes' in group_names else '' }}
    rescue:
    # `kubeadm reset` cannot remove the member of a node that has not registered, but stops it and deletes its data anyway.
    - name: Remove the node's etcd member, if it has one
      delegate_to: "{{ first }}"
      ansible.builtin.shell: |
        set -e
        members=$({{ etcdctl }} member list)
        id=$(echo "$members" | grep -F '//{{ ip }}:' | cut -d, -f1)
        [ -z "$id" ] || {{ etcdctl }} member remove "$id"
      # etcd refuses that for 5 s after the member has connected.
      register: removal
      until: removal is succeeded
      retries: 5
    - *reset
    - name: Delete its Node object
      delegate_to: "{{ first }}"
      ansible.builtin.command: kubectl --kubeconfig /etc/kubernetes/admin.conf delete node {{ inventory_hostname }} --ignore-not-found
      register: deletion
      until: deletion is succeeded
      retries: 5
    - *join
