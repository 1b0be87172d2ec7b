title: A certificate is not valid yet, as when the clocks of the nodes differ
about: kubeadm dates certificates back by five minutes, so the difference is larger than that.
frequency: occasional
endsIn: [certificate-dates, etcd-unreachable, member-not-started, api-server-not-ready, peers-unreachable]
hints: [prober found high clock drift, the clock difference against peer]
signs:
- fact: certificate-not-yet-valid
- kubeadm: ["configmaps/<cluster-info|kubeadm-config> … certificate has expired or is not yet valid: current time … is before {time}"]
- with: ["certificate has expired or is not yet valid: current time … is before {time}"]
repair:
- compare `date -u` on all nodes, and set the clocks with NTP
then: clean-up
reproduce: {run: mistakes/not-yet-valid}
