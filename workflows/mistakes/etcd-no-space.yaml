# yaml-language-server: $schema=../../schema/workflow.v2.json
version: 2
summary: etcd's database has reached its size limit
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 2
  endpoint: first-node
  etcd:
    args: {quota-backend-bytes: 16777216}
load: {off: true}
tasks:
- {name: init, timeout: 4m, init: {}}
- name: fill it
  exec:
    nodes: cp1
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      while head -c 1000000 /dev/zero | tr "\0" x | etcdctl put filler; do :; done
  breaks: {nodes: cp1, harm: [alarm]}
- name: join
  join: {nodes: cp2}
  expect:
    joins: {cp2: {fails: "alarm:NOSPACE"}}
- name: compact, defragment, disarm
  exec:
    nodes: cp1
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      etcdctl compact "$(etcdctl endpoint status -w fields | sed -n 's/^"Revision" : //p')" --physical
      etcdctl defrag --cluster
      etcdctl alarm disarm
- {name: it is back, wait: {until: api-server, nodes: cp1}}
- {name: clean up, repair: {}}
- name: join again
  join: {nodes: cp2}
  expect: {joins: ok}
