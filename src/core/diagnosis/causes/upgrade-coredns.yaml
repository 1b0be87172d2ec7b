title: kubeadm cannot migrate CoreDNS's version or its Corefile
about: CoreDNS was upgraded separately, or uses a plugin that kubeadm does not know.
frequency: occasional
signs:
- kubeadm: ["[ERROR <CoreDNSUnsupportedPlugins|CoreDNSMigration>]"]
  # these checks also fail if the API server does not answer them
  unless: ["[ERROR <CoreDNSUnsupportedPlugins|CoreDNSMigration>]: <couldn't retrieve|Get https|etcdserver:|refused by>"]
repair:
- |
  save the Corefile:
  kubectl -n kube-system get configmap coredns -o yaml >coredns.yaml
- add `--ignore-preflight-errors=CoreDNSUnsupportedPlugins,CoreDNSMigration`, and check CoreDNS after the upgrade
then: join
