title: kube-vip's image cannot be pulled, so no node holds the endpoint's address
about: "`kubeadm config images pull` does not include it."
frequency: occasional
endsIn: [init-endpoint-silent, api-server-not-ready, api-silent]
explains: [endpoint-unreachable, wrong-endpoint]
ruledOutBy: [member-added, worker]
signs:
- kubelet: [failed to "StartContainer" for "kube-vip" with <ErrImagePull|ImagePullBackOff>]
  needsFailure: true
repair:
- "correct the image in kube-vip's manifest, or the access to its registry. Keep a copy of that manifest: a reset deletes it"
then: reset
