title: A manifest of the control plane is missing
about: An interrupted upgrade has moved it away, or the node is a worker, which needs `kubeadm upgrade node`.
frequency: rare
signs:
- kubeadm: ["[ERROR StaticPodManifest]"]
repair:
- >-
  on a control-plane node, put it back as "Continue a failed upgrade" in `joinder explain recovery` shows
then: join
