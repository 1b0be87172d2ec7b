title: kubeadm does not run as root
about: "`sudo` is missing, or `become` in Ansible."
frequency: occasional
explains: [runtime-down]
signs:
- kubeadm: ["[ERROR IsPrivilegedUser]"]
repair:
- run kubeadm with `sudo`
then: join
reproduce: {run: mistakes/not-root}
