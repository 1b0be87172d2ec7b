title: The node has joined already, so the second join was needless
about: Its preflight checks find the files of the first one, and change nothing.
frequency: occasional
explains: [leftovers, etcd-already-runs, port-in-use, etcd-data-folder-not-empty, node-name-taken]
signs:
- fact: joined-before
  kubeadm: ["[ERROR <FileAvailable--etc-kubernetes|DirAvailable-|Port-10250>", and status "Ready" already exists]
repair:
- if `kubectl get nodes` lists the node, nothing is left to do. If the two joins ran on different machines, run `joinder explain` on the second one's output alone
then: nothing
