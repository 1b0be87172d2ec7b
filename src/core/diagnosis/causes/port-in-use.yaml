title: Another process listens on a port that Kubernetes needs
about: Often a load balancer on port 6443, or the kubelet of k3s, MicroK8s or an earlier attempt. Since 1.37, kubeadm gives [the same error for free ports](findings/kubeadm-port-check.md) if the node does not have the address that it advertises, as behind NAT.
frequency: common
signs:
- kubeadm: ["[ERROR Port-2379]"]
  with: ["[ERROR Port-2380]"]
  unless: ["[ERROR Port-<6443|10250|10257|10259>]"]
  says: Another process on {node} listens on etcd's ports, or the node lacks the address that it advertises
  repair:
  - find it with `ss -ltnp 'sport = :2379 or sport = :2380'`. If a cluster uses it, check that this is the right machine; otherwise stop it
  - if nothing listens, check the node's advertise address. If only `apiServer.extraArgs` has a NAT address, add `--ignore-preflight-errors=Port-2379,Port-2380`
- kubeadm: ["[ERROR Port-{port}]", "[ERROR Port-{port}]: Port {number} is in use"]
  says: Another process on {node} listens on port {port}
- etcd: ["listen tcp … :<2379|2380>: bind: address already in use"]
  until: [published local member]
  says: Another process on {node} listens on port 2379 or 2380, so etcd exits
repair:
- find it with `ss -ltnp 'sport = :{port}'`, and stop it or give it another port. If it is etcd, kube-apiserver or the kubelet of a cluster in use, leave it running, and check that this is the right machine
- if nothing listens, check the node's advertise address
procedure:
- find it with `ss -ltnp 'sport = :{port}'`, and stop it or give it another port. If it is etcd, kube-apiserver or the kubelet of a cluster in use, leave it running, and check that this is the right machine
- if nothing listens, check that `ip address` shows the node's advertise address (`localAPIEndpoint` or `--apiserver-advertise-address`)
- since 1.37, kubeadm wrongly reports 2379 and 2380 as used if `apiServer.extraArgs` has a different `advertise-address`. If so, and the node has its address, and nothing listens there, add `--ignore-preflight-errors=Port-2379,Port-2380`
then: join
reproduce: {run: mistakes/port-in-use}
