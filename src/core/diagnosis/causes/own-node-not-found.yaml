title: kubeadm does not find this node's Node or API server pod, or an annotation on them
about: The Node was deleted and has registered again, the host name has changed, or the command is for a control-plane node and runs on a worker.
frequency: occasional
commands: [upgrade]
signs:
- kubeadm: ["node {name} doesn't have kubeadm.alpha.kubernetes.io/cri-socket annotation"]
  says: The Node {name} lacks the annotation with its CRI socket
- kubeadm: ['failed to get corresponding node: nodes "{name}" not found', "could not retrieve API endpoints for node {name} using pod annotations"]
repair:
- on a worker, use `kubeadm upgrade node`. If {name} is not this node, kubelet.conf has the wrong client certificate
- otherwise restore what the error names; a restarted kubelet registers the Node again
procedure:
- on a worker, use `kubeadm upgrade node`. Otherwise check that `kubectl get nodes` has {name}, and that its API server runs
- if {name} is not this node's name, /etc/kubernetes/kubelet.conf has the wrong client certificate, from which kubeadm takes the name. It needs one for `system:node:NAME`
- "if the annotation is missing: `kubectl annotate node {name} kubeadm.alpha.kubernetes.io/cri-socket=SOCKET`, with the kubelet's socket"
then: join
