# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: fresh-reads: the API server of breaks-fresh-reads-control-plane-1 returned stale data
# A script gives etcd the data of a backup, and leaves the API server running (kubernetes/kubernetes#118501). Its cache is then newer than
# etcd, so it answers lists with objects that are gone. The script declares that it loses writes and breaks watches, which excuses no list.
version: 2
summary: etcd is restored under a running API server, whose lists stay in the lost history
cluster:
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
- name: backup
  backup: {}
- name: writes that no backup has
  member: {put: {entries: 2000, size: 16B}}
- name: restore by hand
  timeout: 3m
  breaks: {nodes: cp1, harm: [lost-writes, outage, broken-watch]}
  exec:
    nodes: cp1
    script: |
      url=https://{{ .cluster.cp1.address }}:2380
      etcdutl snapshot restore /var/lib/etcd-backup.db --data-dir /var/lib/etcd-new \
        --name "$(uname -n)" --initial-cluster "$(uname -n)=$url" --initial-advertise-peer-urls "$url"
      mv /etc/kubernetes/manifests/etcd.yaml /root/
      while [ -n "$(crictl ps -q --name '^etcd$')" ]; do sleep 1; done
      mv /var/lib/etcd/member /var/lib/etcd-old
      mv /var/lib/etcd-new/member /var/lib/etcd/
      mv /root/etcd.yaml /etc/kubernetes/manifests/
      until etcdctl endpoint health; do sleep 1; done
- name: the API server is ready
  wait: {until: api-server, nodes: cp1, within: 1m}
- name: delete
  force: true
  delete: {}
