title: The kubelet does not admit a pod of the control plane
about: The node has less allocatable CPU, memory or ephemeral storage than the pod requests.
frequency: rare
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down]
ruledOutBy: [worker, own-learner-started]
stops: api-server
signs:
- kubelet: ["Failed to admit pod … <etcd|kube-apiserver>- … (res: {resource}, q"]
  says: The kubelet on {node} does not admit a pod of the control plane, for lack of {resource}
- kubelet: ['Failed to admit pod … pod="kube-system/<etcd|kube-apiserver>-']
  needsFailure: true
repair:
- give {node} more of that resource, or lower the kubelet's `systemReserved` and `kubeReserved`; then `systemctl restart kubelet`
then: clean-up
