title: kubectl uses a kubeconfig from before the cluster was created again, or its certificates were renewed
about: Neither `kubeadm init` nor a renewal updates copies such as `~/.kube/config`.
frequency: occasional
signs:
- with: ["Unable to connect to the server: … certificate signed by unknown authority", You must be logged in to the server]
  lastResort: true
  says: kubectl's kubeconfig has a CA or a certificate that the cluster does not accept, as an outdated copy does
repair:
- copy /etc/kubernetes/admin.conf from a control-plane node again. If that fails too, see `kubeadm certs check-expiration`
then: nothing
