# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: no report known
# good: kubernetes v1.36.3
#
# etcd derives the IDs of a new cluster and its member from the peer URL and `--initial-cluster-token`. kubeadm sets no token. So a restore without
# one, on the control plane that ran `kubeadm init`, gives the old IDs again. If two old members start, they elect a leader, and the restored
# member follows that leader, whose data replaces its own. With a new token it refuses them:
# docs/guides/recovery.md, "Begin again with one member".
version: 2
summary: A member that was restored without a new token is taken over by the old members
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: restore-ids
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
# there are two clusters on purpose
load: {off: true}
invariants: {off: [one-cluster, one-leader, same-list, data-equal]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: backup
  backup: {}
- name: note the IDs
  exec:
    nodes: cp1
    script: |
      etcdctl endpoint status -w fields | grep -E 'ClusterID|MemberID' | tee /root/old-ids
- name: two are lost
  fault: {id: lost, do: {kill: {what: node, nodes: [cp2, cp3]}}}
- name: restore with a new token
  timeout: 5m
  exec:
    nodes: cp1
    env: {OPTIONS: --initial-cluster-token restored}
    script: &restore |
      manifest=/etc/kubernetes/manifests/etcd.yaml bin=/run/etcd-image/usr/local/bin
      flag() { sed -n "s/^ *- --$1=//p" $manifest; }
      name=$(flag name) url=$(flag initial-advertise-peer-urls) held=$(mktemp -d /root/before-XXXX)
      mkdir -p /run/etcd-image
      [ -e $bin ] || ctr -n k8s.io images mount "$(sed -n 's/^ *image: //p' $manifest)" /run/etcd-image
      $bin/etcdutl snapshot restore /var/lib/etcd-backup.db --data-dir "$held/new" $OPTIONS \
        --name "$name" --initial-cluster "$name=$url" --initial-advertise-peer-urls "$url" --bump-revision 1000000000 --mark-compacted

      mv $manifest "$held/"
      while [ -n "$(crictl ps --name '^etcd$' -q)" ]; do sleep 1; done
      mv /var/lib/etcd/member "$held/"
      mv "$held/new/member" /var/lib/etcd/
      mv "$held/etcd.yaml" $manifest
      until ids=$(etcdctl endpoint status -w fields | grep -E 'ClusterID|MemberID'); do sleep 1; done
      if [ "$ids" = "$(cat /root/old-ids)" ]; then echo "the old IDs: $ids"; else echo "new IDs: $ids"; fi
    output: {contains: [new IDs]}
- name: they return
  heal: lost
- name: it refuses them
  timeout: 3m
  exec:
    nodes: cp1
    script: |
      until crictl logs "$(crictl ps --name '^etcd$' -q)" 2>&1 | grep 'cluster ID mismatch' | tail -n 1; do sleep 1; done
      sleep 15
      curl -fsS http://127.0.0.1:2381/metrics | grep -E '^etcd_server_(is_leader|leader_changes_seen_total) '
    output: {contains: ["etcd_server_is_leader 1", "etcd_server_leader_changes_seen_total 1"]}
- name: they are lost again
  fault: {id: again, do: {kill: {what: node, nodes: [cp2, cp3]}}}
- name: restore without a token
  timeout: 5m
  exec:
    nodes: cp1
    env: {OPTIONS: ""}
    script: *restore
    output: {contains: [the old IDs]}
- name: they return again
  heal: again
  # the old leader expects log entries that the restored member lacks
  breaks: {nodes: cp1, harm: [crash]}
- name: it follows their leader
  timeout: 3m
  exec:
    nodes: cp1
    script: |
      container=$(crictl ps -a --name '^etcd$' -q | head -n 1)
      until crictl logs "$container" 2>&1 | grep 'changed leader from'; do sleep 1; done
      # what follows depends on how much of its log the old leader still has
      sleep 15
      crictl logs "$container" 2>&1 | grep -E 'applied snapshot|^panic' || true
  breaks: {nodes: cp1, harm: [crash]}
- name: delete
  force: true
  delete: {}
