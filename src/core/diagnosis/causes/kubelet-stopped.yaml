title: The kubelet is stopped, masked or suspended
about: Nothing starts etcd or the API server then.
frequency: rare
endsIn: [kubelet-down, member-not-started, api-server-not-ready, upgraded-pod-down, cluster-api-member-unhealthy]
stops: kubelet
signs:
- fact: kubelet-stopped
- with: ["Unit kubelet.service is masked"]
repair:
- |
  on {node}:
  systemctl unmask kubelet; systemctl enable kubelet; systemctl restart kubelet
then: clean-up
reproduce: {run: mistakes/kubelet-stopped}
