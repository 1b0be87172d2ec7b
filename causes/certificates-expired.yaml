title: The certificates of the cluster have expired, or the node's clock is far ahead
about: They are valid for a year, unless an upgrade renews them.
frequency: occasional
endsIn: [certificate-dates, api-silent, etcd-unreachable, member-not-started]
explains: [member-down]
signs:
- fact: certificate-expired
  says: A certificate of the cluster has expired
- kubeadm: ["configmaps/<cluster-info|kubeadm-config> … certificate has expired or is not yet valid: current time … is after {time}"]
- etcd: ["rejected connection … certificate has expired or is not yet valid: current time … is after {time}"]
repair:
- check `date -u` on {node}
- "if that is right, on each control plane: `kubeadm certs renew all`, and restart its static pods"
then: clean-up
reproduce: {run: mistakes/certificates-expired}
