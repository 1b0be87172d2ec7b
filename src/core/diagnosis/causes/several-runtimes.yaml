title: The node has several container runtimes, and kubeadm does not choose
about: Often containerd and cri-dockerd.
frequency: occasional
signs:
- kubeadm: [<found|Found> multiple CRI <endpoints|sockets>]
repair:
- name one, as with `--cri-socket unix:///run/containerd/containerd.sock`
then: join
reproduce: {run: mistakes/several-runtimes}
