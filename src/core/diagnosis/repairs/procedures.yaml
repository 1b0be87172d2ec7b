# The manual procedures. Nothing is known about the cluster, so each step that destroys something is a block that checks it first.
# `instruction.rs` describes how a step is written.

# kubeadm installs no etcdctl, and etcd refuses one without certificates. docs/guides/recovery.md has the same lines.
# Other pods may have a container with the name etcd too.
etcdctl: |
  with stacked etcd, define it first, as root on the node where you run it:
  export KUBECONFIG=/etc/kubernetes/admin.conf pki=/etc/kubernetes/pki/etcd
  etcd_container() { crictl ps --name '^etcd$' --label io.kubernetes.pod.namespace=kube-system | awk '/ etcd-/ {print $1}'; }
  etcdctl() { crictl exec "$(etcd_container)" etcdctl --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }

failedJoin:
- go on only if it was `kubeadm join` that failed. Find the machine on which kubeadm itself ran, which need not be the one that printed its output. `pgrep -c kubeadm` must print 0 there
- |
  stop if there is no other working control-plane node: a reset would destroy the cluster. Also stop if the failed machine was a node before this join, unless it was reset since. To see that, run this on the working node:
  kubectl get nodes -o wide
- |
  if a Node has both the name and the address of the failed machine, drain and delete it. On the working node, with its NAME:
  (
  export KUBECONFIG=/etc/kubernetes/admin.conf
  node=NAME
  . drain-node
  . delete-node
  )
- |
  for a control-plane node with stacked etcd, remove the member that has the failed machine's ADDRESS (in brackets for IPv6), if there is one. If another machine has that address too, follow "Reset a control plane" in `joinder explain recovery` instead. On the working node (retry if the member has only just been promoted):
  (
  address=ADDRESS
  . use-etcdctl-of-reader
  . read-members
  id=$(echo "$members" | grep -F "//$address:" | cut -d, -f1)
  [ -n "$id" ] || give_up "no member has the address $address"
  . check-quorum
  ask_etcd member remove "$id"
  )
- |
  as root on the failed machine, put the keys and etcd's data aside in /root/before-reset-…, which then holds secrets, and reset it. ADDRESS is its own address, and PEER that of the working node. Change `node` if the join had `--node-name`, and add `--cri-socket` if the join had it. If `pgrep -a etcd` shows an etcd that kubeadm has not started, first make sure that it needs neither the kubelet nor /etc/kubernetes:
  (
  address=ADDRESS peer=https://PEER:2379
  host=$(uname -n) pki=/etc/kubernetes/pki
  node=$(echo "$host" | tr A-Z a-z)
  . check-no-kubeadm
  if [ -e /var/lib/kubelet/pki/kubelet-client-current.pem ]; then
  . check-own-node-not-ready
  fi
  . keep-keys
  if [ -e /etc/kubernetes/manifests/etcd.yaml ]; then
  . check-own-address
  . read-members-of-peer
  . check-address-unlisted
  . find-data-dir
  . stop-etcd
  . check-etcd-stopped
  . keep-data
  fi
  . name-copy
  kubeadm reset --force --skip-phases=remove-etcd-member
  )

failedInit:
- |
  go on only if you know that this machine has never had a cluster that was used. The files that this lists must be no older than your first attempt; a missing file proves nothing:
  ls -l --full-time /etc/kubernetes /var/lib/kubelet/pki
- |
  put the keys and etcd's data aside in /root/before-reset-…, which then holds secrets, and reset the machine. Add `--cri-socket` if the init had it. If `pgrep -a etcd` shows an etcd that kubeadm has not started, stop:
  (
  pki=/etc/kubernetes/pki
  . check-no-kubeadm
  . check-first-member
  . ask-for-nodes
  if [ "$has_replied" = yes ]; then
  . check-no-ready-node
  else
  . check-not-started
  fi
  . keep-keys
  if [ -e /etc/kubernetes/manifests/etcd.yaml ]; then
  . find-data-dir
  . stop-etcd
  . check-etcd-stopped
  . keep-data
  fi
  . name-copy
  kubeadm reset --force --skip-phases=remove-etcd-member
  )

lateFailure:
- |
  if this is the node whose join failed, finish it. Leave out the taint if your configuration has other taints:
  kubectl --kubeconfig /etc/kubernetes/admin.conf label --overwrite node {node_name} node-role.kubernetes.io/control-plane= node.kubernetes.io/exclude-from-external-load-balancers=
  kubectl --kubeconfig /etc/kubernetes/admin.conf taint --overwrite node {node_name} node-role.kubernetes.io/control-plane:NoSchedule

nodeOfResetMachine:
- |
  a reset does not delete the Node. On a control-plane node:
  kubectl delete node {name}
- reset {node}, and join again

ownNode:
- |
  delete the Node only if it stops being Ready, which takes up to a minute after a reset. On a working control-plane node:
  kubectl wait node/{name} --for=condition=Ready=Unknown --timeout=2m && kubectl delete node/{name}

deadVoter:
- |
  on a working control-plane node, find that member's ID. If no member is healthy, follow `joinder explain recovery` instead:
  etcdctl member list
  etcdctl endpoint health --cluster
- |
  only if its machine or data is gone for good, remove it there. The block stops if that member responds, or if the others have no quorum:
  (
  id={voter}
  . use-etcdctl-of-reader
  . read-members
  . check-voter
  . check-quorum
  . check-silent
  ask_etcd member remove "$id"
  )

abandonedLearner:
- |
  on a working control-plane node, find the learner, whose row ends in true. Check that `pgrep -c kubeadm` prints 0 on its machine. If that machine is a Ready Node, stop, and see `joinder explain learner-not-promoted`:
  etcdctl member list
- |
  remove the learner by the ID in the first column. Its machine will need a clean-up before it joins. The block stops if the learner has been promoted:
  (
  id={learner}
  . use-etcdctl-of-reader
  . read-members
  . check-learner
  . check-quorum
  ask_etcd member remove "$id"
  )

oldEtcdData:
- |
  put the data aside, but only before a join, and only if no etcd runs or is installed as a service on that machine. `etcdctl member list` on a working control-plane node must list the members, and not this machine's address. The data holds secrets. The command does nothing if etcd has a manifest, because etcd could then start an empty cluster:
  [ ! -e /etc/kubernetes/manifests/etcd.yaml ] && mv {data_dir}/member "$(mktemp -d {data_dir}-old-XXXX)"
