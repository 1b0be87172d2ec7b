title: An etcd already runs on the node, but kubeadm is configured to start its own
about: With the checks ignored, a second etcd would use the same data, and a later reset would delete it.
frequency: occasional
explains: [port-in-use, etcd-data-folder-not-empty]
signs:
- kubeadm: ["[ERROR Port-<2379|2380>]"]
  with: ["[ERROR DirAvailable-"]
repair:
- if the cluster is to use that etcd, set `etcd.external` in the ClusterConfiguration, and do not ignore these checks
- otherwise find out whose it is, with `pgrep -a etcd`
then: join
