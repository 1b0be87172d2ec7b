title: A binary that Kubernetes needs is not installed
about: Such as `conntrack` before 1.32, `crictl` before 1.31, or the kubelet itself.
frequency: occasional
signs:
- kubeadm: ["[ERROR FileExisting-{program}]"]
  says: "{program} is not installed on {node}"
- kubeadm: ["[ERROR KubeletVersion]: couldn't get kubelet version"]
  says: The kubelet is not installed on {node}
repair:
- install it, and check that root's `PATH` has its directory
then: join
reproduce: {run: mistakes/missing-program}
