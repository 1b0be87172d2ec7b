title: kubeadm cannot read admin.conf
about: Only control-plane nodes have it, and only root may read it.
frequency: rare
signs:
- kubeadm: ["<failed to load admin kubeconfig|couldn't create a Kubernetes client from file> … <no such file or directory|permission denied>"]
  lastResort: true
repair:
- run the command with `sudo` on a control-plane node. A worker is upgraded with `kubeadm upgrade node`
then: join
