title: Another process listens on a port that Kubernetes needs
about: Often a load balancer on port 6443, or the kubelet of k3s, MicroK8s or an earlier attempt. kubeadm 1.37 gives the same error for an address that the node does not have.
frequency: common
signs:
- kubeadm: ["[ERROR Port-2379]"]
  with: ["[ERROR Port-2380]"]
  unless: ["[ERROR Port-<6443|10250|10257|10259>]"]
  says: Another process on {node} listens on etcd's ports, or the node lacks the address that it advertises
- kubeadm: ["[ERROR Port-{port}]"]
  says: Another process on {node} listens on port {port}
- etcd: ["listen tcp … :<2379|2380>: bind: address already in use"]
  until: [published local member]
  says: Another process on {node} listens on port 2379 or 2380, so etcd exits
repair:
- find it with `ss -ltnp 'sport = :{port}'`, and stop it or give it another port. If it is etcd, kube-apiserver or the kubelet of a cluster in use, leave it running, and check that this is the right machine
- if nothing listens, check the node's advertise address
then: join
reproduce: {run: mistakes/port-in-use}
