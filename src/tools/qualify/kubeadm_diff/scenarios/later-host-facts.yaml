# What each command of kubeadm v1.38.0 finds on a node, by scripts/release/update-host-facts.
init:
  present:
  - /usr/bin/getent
upgrade:
  present:
  - /var/lib/etcd
join:
  present:
  - /usr/bin/getent
