title: Swap is on, and the kubelet refuses to run with it
about: kubeadm only warns of it. On a control-plane node the error is then about etcd, which the kubelet never starts.
frequency: common
endsIn: [kubelet-down, member-not-started, api-server-not-ready]
hints: ["[WARNING Swap]"]
ruledOutBy: [own-learner-started]
stops: kubelet
signs:
- kubeadm: ["[ERROR Swap]"]
- kubelet: [<running|Running> with swap on is not supported, failed to run Kubelet … swap on is not supported]
  until: ["Started kubelet !! .service !! : The"]
repair:
- |
  turn it off, and take it out of `/etc/fstab`; or set `failSwapOn: false` for the kubelet:
  swapoff -a
then: clean-up
# No workflow reproduces it: containers have the swap of the machine.
