title: The node has no default route, from which kubeadm could take its address
about: Before 1.36.1 that also stops a worker.
frequency: rare
signs:
- kubeadm:
  - unable to select an IP from default routes
  - no default routes found in
  - cannot use "<0.0.0.0|::>" as the bind address for the API Server
repair:
- add a default route, or on a control-plane node name the address with `--apiserver-advertise-address`
then: join
reproduce: {run: mistakes/no-default-route}
