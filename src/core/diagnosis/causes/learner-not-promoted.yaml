title: The etcd member of a working node has caught up, but is only a learner
about: The upgrade to etcd 3.6 can turn a voter into a learner ([etcd#19557](https://github.com/etcd-io/etcd/issues/19557)), and a member that is replaced by hand begins as one.
frequency: rare
endsIn: [member-not-started, api-server-not-ready, too-many-learners]
ruledOutBy: [worker]
signs:
- fact: learner-of-working-node
repair:
- promote it; the node needs no reset
procedure:
- |
  promote it; the node needs no reset. etcd refuses this if the learner is behind. On another control-plane node:
  kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system exec etcd-{healthy_member} -- etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key member promote {learner}
then: nothing
