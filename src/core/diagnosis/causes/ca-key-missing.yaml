title: kubeadm cannot renew or issue a certificate, because the node lacks the CA or its key
about: A worker has no such key, and neither has a cluster with an external CA. Kubespray keeps its certificates in `/etc/kubernetes/ssl`.
frequency: rare
commands: [upgrade]
signs:
- kubeadm: ["Detected external {authority}, … can't be renewed", "<Error|error> checking external CA condition", "<failed to load|failure loading|couldn't load> … certificate authority: … no such file"]
  lastResort: true
repair:
- run it on a control-plane node, with the right `--cert-dir`. With an external CA, use `kubeadm certs generate-csr`
then: join
