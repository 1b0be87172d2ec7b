title: The bootstrap token has expired, or is not this cluster's
about: A token is valid for 24 hours. If a new one fails too, the controller manager, which signs tokens, does not run.
frequency: common
endsIn: [api-silent, api-server-not-ready]
hints: ["cannot create certificate signing request: Unauthorized"]
commands: [join]
stops: discovery
signs:
- kubeadm:
  - could not find a JWS signature in the cluster-info ConfigMap
  - there is no JWS signed token in the cluster-info ConfigMap
  - The cluster-info ConfigMap does not yet contain a JWS signature
  says: "The cluster has not signed this token: it has expired or is another cluster's, or the controller manager signs none"
- kubeadm:
  - token id … is invalid for this cluster or it has expired
  - failed to verify JWS signature
  - "failed to get config map: Unauthorized"
repair:
- |
  on a working control-plane node, get a new command:
  kubeadm token create --print-join-command
- if the new token fails too, check that kube-controller-manager runs there, with `bootstrapsigner` among its `--controllers`
then: join
reproduce: {run: mistakes/token-invalid}
