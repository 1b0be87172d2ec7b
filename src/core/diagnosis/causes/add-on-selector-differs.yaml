title: A different tool has installed CoreDNS or kube-proxy, and kubeadm cannot replace it
about: The selector of a Deployment or DaemonSet cannot be changed.
frequency: rare
commands: [init, upgrade]
signs:
- kubeadm: ["<Deployment|DaemonSet>.apps <coredns|kube-proxy> is invalid: spec.selector"]
repair:
- leave it to that tool, with `disabled` set to `true` under `dns` or `proxy` in the ClusterConfiguration
then: join
