title: A control-plane Node is not Ready, so kubeadm does not begin the upgrade
about: It may be the Node of a machine that is gone.
frequency: occasional
explains: [upgrade-test-job]
signs:
- kubeadm: [there are NotReady <control-planes|masters> in the cluster]
repair:
- "find the reason with `kubectl describe node NAME`, and repair it. Do not ignore the check: with a member down, an upgrade can cost etcd its quorum"
then: join
