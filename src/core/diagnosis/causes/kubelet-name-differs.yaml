title: The kubelet uses a different node name from kubeadm
about: The host name has changed, or `hostname-override` or a cloud provider sets another.
frequency: rare
endsIn: [api-server-not-ready]
signs:
- kubelet: ["forbidden: node {name} is not allowed to modify node {other}", "forbidden: node {name} cannot modify node {other}"]
  says: The kubelet has a certificate for {name}, but calls itself {other}
- symptom: api-server-not-ready
  kubeadm: ['nodes "{name}" not found']
  kubelet: ['"Successfully registered node" node="{other}', 'failed to get node info: node "{other}" not found']
  differ: [name, other]
  says: kubeadm waits for the Node {name}, but the kubelet calls itself {other}
repair:
- make `--node-name` and the kubelet's `hostname-override` equal, or leave both out
then: clean-up
reproduce: {run: mistakes/kubelet-name-differs}
