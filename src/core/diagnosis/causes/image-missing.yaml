title: The node cannot pull an image of the control plane
about: The registry is not reachable, or lacks the image. containerd may want a different `pause` image from the one that kubeadm has pulled.
frequency: common
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down]
hints: ["[WARNING ImagePull]"]
ruledOutBy: [own-learner-started]
stops: api-server
signs:
- kubeadm: ["[ERROR ImagePull]: failed to pull image {image}"]
  says: "{node} cannot pull the image {image}"
- kubelet:
  - failed to "StartContainer" for "<etcd|kube-apiserver>" with <ErrImagePull|ImagePullBackOff|ErrImageNeverPull>
  - failed to get sandbox image {image}
  - failed pulling image … pause
  needsFailure: true
- kubelet: ['failed to "StartContainer" for "<etcd|kube-apiserver>" with <ErrImagePull|ImagePullBackOff|ErrImageNeverPull>', "failed to get sandbox image {image}"]
  until: [Observed pod startup duration, Successfully registered node, just became ready]
repair:
- correct `imageRepository` or the runtime's sandbox image, or give the runtime access to the registry, until `kubeadm config images pull` works on {node}
then: clean-up
reproduce: {run: mistakes/image-missing}
