title: etcd is older than its data, because its manifest was rolled back after the upgrade
about: "[An unrelated Pending pod](findings/kubeadm-upgrade-foreign-pod.md) is enough for kubeadm to do that."
frequency: rare
endsIn: [upgraded-pod-down, api-refused, member-not-started]
ruledOutBy: [member-added, worker]
stops: api-server
signs:
- etcd: ['discovery failed … version "3.{minor}" is not supported']
  until: [published local member]
repair:
- leave the data alone, and put the newer etcd's image back into /etc/kubernetes/manifests/etcd.yaml
- before you repeat the upgrade, all pods in `kubectl -n kube-system get pods -l component=etcd` must run
then: nothing
reproduce: {run: bugs/foreign-pod-rolls-back}
