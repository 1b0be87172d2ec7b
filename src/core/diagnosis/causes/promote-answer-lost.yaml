title: The member is a voter already, but kubeadm has missed etcd's response
about: A bug of kubeadm ([kubeadm#3317](https://github.com/kubernetes/kubeadm/issues/3317)), fixed in 1.34.10, 1.35.7, 1.36.3 and 1.37.0.
frequency: occasional
signs:
- kubeadm: ["etcdserver: can only promote a learner member !! which"]
repair:
- use kubeadm 1.34.10, 1.35.7, 1.36.3, 1.37.0 or newer
then: clean-up
reproduce: {run: bugs/promote-answer-lost --var kubernetes=v1.34.4}
