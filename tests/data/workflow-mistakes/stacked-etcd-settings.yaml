version: 2
cluster:
  kubeadm: "{kind: ClusterConfiguration, etcd: {local: {dataDir: /srv/etcd}}}"
tasks:
- {name: init, init: {}}
