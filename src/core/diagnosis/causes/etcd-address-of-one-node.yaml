title: All etcd members are given the address or the name of one node
about: The ClusterConfiguration applies to every control-plane node, so `kubeadm init` works and no join does.
frequency: common
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down]
explains: [outdated-initial-cluster]
# The learner may have started: etcd can publish its name before it fails to listen for metrics.
ruledOutBy: [worker]
stops: api-server
signs:
- fact: etcd-flag-of-one-node
  says: etcd's `{flag}` is set for all control-plane nodes, but must differ on each
- etcd: ["listen tcp {address}:<2379|2380|2381>: bind: cannot assign requested address"]
  until: [published local member]
  says: etcd on {node} is told to listen on {address}, which is not an address of that node
- etcd:
  - couldn't find local name {name} in the initial cluster configuration
  - --initial-cluster has … but missing from --initial-advertise-peer-urls
  - --initial-advertise-peer-urls has … but missing from --initial-cluster
  says: etcd's own name or peer URL differs from its entry in `--initial-cluster`
repair:
- if etcd has worked on this node before, give it its old address back
- otherwise take addresses and names out of `etcd.local.extraArgs`, or correct `--apiserver-advertise-address`
procedure:
- "if etcd has worked on this node before, its address has changed: give it the old one back, and stop here"
- |
  remove addresses and names from `etcd.local.extraArgs`, or listen on 0.0.0.0; in a running cluster:
  kubectl -n kube-system edit configmap kubeadm-config
- if `extraArgs` has no address, set `--apiserver-advertise-address` to an address that `ip address` shows on {node}
then: clean-up
reproduce: {run: mistakes/etcd-listens-on-first-address}
