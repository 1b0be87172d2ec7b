title: kubeadm does not find the members of etcd by their pods
about: It reads an annotation of each pod in kube-system with the labels `component=etcd` and `tier=control-plane`.
frequency: rare
signs:
- kubeadm:
  - etcd Pod {pod} is missing the "kubeadm.kubernetes.io/etcd.advertise-client-urls" annotation
  says: The pod {pod} has the labels of etcd, but not kubeadm's annotation
- kubeadm:
  - "could not retrieve the list of etcd endpoints: <context deadline exceeded|timed out waiting for the condition>"
  says: kubeadm finds no pod of etcd, or one without its annotation
repair:
- "see `kubectl -n kube-system get pods -l component=etcd,tier=control-plane`: take these labels off a pod that is not a member, and add the annotation to the manifest of one that is"
- if etcd runs elsewhere, set `etcd.external` in the ConfigMap kubeadm-config
then: reset
reproduce: {run: mistakes/etcd-pod-without-annotation}
