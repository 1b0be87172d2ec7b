title: Anonymous clients may not read the ConfigMap cluster-info
about: Discovery by token begins with an anonymous request. `anonymous-auth=false` forbids that, and the permission is also missing if `kubeadm init` did not finish.
frequency: occasional
endsIn: [api-silent]
commands: [join]
stops: discovery
signs:
- kubeadm:
  - configmaps "cluster-info" <is forbidden|not found>
- kubeadm:
  - "<failed to request the cluster-info ConfigMap|Failed to request cluster-info, will try again|identity of the API Server>: Unauthorized"
  - "Failed to request cluster info, will try again: [<Unauthorized|the server has asked for the client to provide credentials>"
  repair: &no-anonymous
  - the API server accepts no anonymous request, as with `anonymous-auth=false`. Join with `--discovery-file`, which needs none
- fact: anonymous-auth-off
  repair: *no-anonymous
repair:
- if that is on purpose, as on hardened clusters, use `--discovery-file`
- |
  otherwise run this on a control-plane node. It also creates a token, and restores the automatic approval of CSRs:
  kubeadm init phase bootstrap-token
then: join
reproduce: {run: mistakes/cluster-info-forbidden}
