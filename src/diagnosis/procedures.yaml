# The manual procedures. Nothing is known about the cluster, so each step that destroys something follows the check that makes it safe.
# A step is a sentence, followed by one line for each command.

# kubeadm installs no etcdctl, and etcd refuses one without certificates. docs/guides/recovery.md has the same lines.
etcdctl: |
  with stacked etcd, define it first, as root on the node where you run it:
  export KUBECONFIG=/etc/kubernetes/admin.conf pki=/etc/kubernetes/pki/etcd
  etcdctl() { crictl exec "$(crictl ps --name '^etcd$' -q)" etcdctl --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }

failedJoin:
- go on only if it was `kubeadm join` that failed. Find the machine on which kubeadm itself ran, which need not be the one that printed its output. `pgrep kubeadm` must print nothing there
- |
  stop if there is no other working control-plane node: a reset would destroy the cluster. Also stop if the failed machine was a node before this join, unless it was reset since. To see that, run this on the working node:
  kubectl get nodes -o wide
- |
  for a control-plane node with stacked etcd: go on only if more than half of the other voters are healthy:
  etcdctl member list
  etcdctl endpoint health --cluster
- |
  for a control-plane node with stacked etcd: if a member has the failed machine's address, and no other machine has that address, remove it by the ID in the first column (retry if it has only just been promoted):
  etcdctl member remove ID
- |
  for a control-plane node with stacked etcd: only if the list now lacks that address, and the failed machine has /etc/kubernetes/manifests/etcd.yaml, run this there. It empties /etc/kubernetes/manifests, /etc/kubernetes/pki, /var/lib/kubelet and etcd's data directory. Add `--cri-socket` if the join had it:
  rm -f /etc/kubernetes/admin.conf
  kubeadm reset
- |
  if the failed machine is a worker, uses an external etcd, or lacks that manifest, run this there instead. If `pgrep -a etcd` shows an etcd there, first make sure that it needs neither the kubelet nor /etc/kubernetes:
  kubeadm reset --skip-phases=remove-etcd-member
- |
  if a Node has both the name and the address of the failed machine:
  kubectl delete node NAME

failedInit:
- |
  a reset destroys the CA and all data. Go on only if you know that this machine has never had a cluster that was used. These must be no older than your first attempt; a missing file proves nothing:
  ls -l --full-time /etc/kubernetes /var/lib/kubelet/pki
- |
  if `pgrep -a etcd` shows an etcd that kubeadm has not started, stop. Without /etc/kubernetes/manifests/etcd.yaml, add `--skip-phases=remove-etcd-member`. Add `--cri-socket` if the init had it:
  kubeadm reset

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
  the Node of a machine that was reset stops being Ready within a minute, and that of another machine does not. On a working control-plane node:
  kubectl wait node/{name} --for=condition=Ready=Unknown --timeout=2m && kubectl delete node/{name}

deadVoter:
- |
  on a working control-plane node, find that member's ID. If no member is healthy, follow `joinder explain recovery` instead:
  etcdctl member list
  etcdctl endpoint health --cluster
- |
  only if it is unhealthy, and its machine or data is gone for good:
  etcdctl member remove {voter}

abandonedLearner:
- |
  on a working control-plane node, check that the learner's row still ends in true, and that `pgrep kubeadm` prints nothing on its machine. If that machine is a Ready Node, stop, and see `joinder explain learner-not-promoted`:
  etcdctl member list
- |
  its machine will need a clean-up before it joins. Only if both checks hold, remove the learner by the ID in the first column:
  etcdctl member remove {learner}

oldEtcdData:
- |
  only before a join, if no etcd runs or is installed as a service on that machine, and `etcdctl member list` on a working control-plane node lacks its address, put the data aside. With a manifest, etcd could start an empty cluster:
  [ ! -e /etc/kubernetes/manifests/etcd.yaml ] && mv {data_dir}/member "$(mktemp -d {data_dir}-old-XXXX)"
