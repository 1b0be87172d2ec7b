title: kubeadm's requests go to an HTTP proxy
about: "`NO_PROXY` must have the endpoint, all nodes, and the networks of pods and Services."
frequency: occasional
endsIn: [init-endpoint-silent, api-silent, etcd-unreachable]
explains: [endpoint-unreachable, endpoint-name-unknown, wrong-endpoint, endpoint-not-api-server]
hints: ["[WARNING HTTPProxy]"]
signs:
- kubeadm:
  - configmaps/<cluster-info|kubeadm-config> … proxyconnect tcp
  - "configmaps/<cluster-info|kubeadm-config><?timeout=10s|>: <Forbidden|Service Unavailable|Bad Gateway|Gateway Timeout|Proxy Authentication Required>"
repair:
- add the endpoint, the nodes' network, and those of pods and Services to `NO_PROXY`, for kubeadm, the kubelet and the container runtime
then: reset
reproduce: {run: mistakes/proxy}
