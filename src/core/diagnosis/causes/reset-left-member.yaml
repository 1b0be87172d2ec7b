title: The reset has not removed the node's member from etcd
about: It only warns, and exits with 0. That is harmless on a worker, and if the member list does not have the node.
frequency: occasional
explains: [endpoint-unreachable, wrong-endpoint, token-invalid]
commands: [reset]
signs:
- kubeadm: [<failed|Failed> to remove etcd member]
- kubeadm: ["[reset] Unable to fetch the kubeadm-config ConfigMap"]
  lastResort: true
  says: The reset could not read the cluster's configuration, so it has not removed the node's etcd member, if it had one
repair:
- nothing is left to do if the node was a worker or the only control-plane node. Otherwise etcd may still count its member, which must then be taken out
removes: dead-voter
then: nothing
reproduce: {run: mistakes/reset-without-api}
