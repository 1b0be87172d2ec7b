title: The cluster has no controlPlaneEndpoint, so it cannot have a second control-plane node
about: "`kubeadm init` needs `--control-plane-endpoint` for that. Workers can join without it."
frequency: common
signs:
- kubeadm: [<doesn't|does not> have a stable controlPlaneEndpoint address]
- fact: no-endpoint
repair:
- |
  set `controlPlaneEndpoint` in the ClusterConfiguration; in a running cluster:
  kubectl -n kube-system edit configmap kubeadm-config
- if it is a new name or address, add it to `apiServer.certSANs`, and issue the API server's certificate again
then: join
reproduce: {run: mistakes/no-endpoint}
