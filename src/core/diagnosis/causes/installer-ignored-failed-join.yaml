title: The installer has mistaken a failed join for a finished one
about: kubeadm writes admin.conf and kubelet.conf before it has finished, so a retry that looks for one of them skips a node that has not joined.
frequency: rare
signs:
- fact: failed-join-ignored
repair:
- let the installer check kubeadm's exit code. Files such as admin.conf and kubelet.conf exist before a join has finished
- to skip a control-plane node that has joined, check that its Node is Ready, and that its etcd member is a voter
then: nothing
