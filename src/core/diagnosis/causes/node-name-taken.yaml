title: A Ready Node with this name exists already
about: Two machines have the same host name, or the machine was reset and its Node stayed.
frequency: occasional
signs:
- kubeadm: ['a Node with name {name} and status "Ready" already exists']
  fact: node-outlived-reset
  says: The Ready Node with this name is the old one of this machine, which was reset
- kubeadm: ['a Node with name {name} and status "Ready" already exists']
  with: ["[WARNING <Port-2379|Port-10250|DirAvailable--var-lib-etcd|FileAvailable--etc-kubernetes-kubelet.conf>]"]
  says: A Ready Node with the name {name} exists, and the ignored preflight checks show that this machine may have joined already
  repair:
  - if this machine is a working node, and is to keep its role, leave it as it is. Otherwise clean it up
  - if the Node is another machine, give this one its own host name, or use `--node-name`. Clean up only this one, never the other one
- kubeadm: ['a Node with name {name} and status "Ready" already exists']
  says: A Ready Node with the name {name} exists already
repair:
- if this machine was reset, the Ready Node is its old one
- if the Node is another machine, give this one its own host name, or use `--node-name`. Clean up only this one, never the other one
removes: own-node
then: reset
reproduce: {run: mistakes/node-name-taken}
