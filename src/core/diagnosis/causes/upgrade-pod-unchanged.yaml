title: The kubelet keeps the old static pod, or the new one lacks a flag that was added by hand
about: kubeadm then says that the hash of the pod did not change. The kubelet reads a copy of the old manifest, the two manifests differ only in defaults, or the new pod does not start.
frequency: common
endsIn: [upgraded-pod-down]
commands: [upgrade]
signs: []
hints: [identity transformer tried to read encrypted data, static Pod hash for component]
repair:
- if kubeadm has printed `Rolling back etcd data`, restart nothing, and follow `joinder explain etcd-rollback`
- otherwise move copies out of /etc/kubernetes/manifests, and read the kubelet's log. If etcd's version stays, add `--etcd-upgrade=false`
procedure:
- >-
  if the component is etcd, search kubeadm's whole output for `Rolling back etcd data`.
  If it is there, or the output is lost, restart nothing, and follow `joinder explain etcd-rollback` instead of these steps
- compare the manifests with `kubeadm upgrade diff VERSION`. A flag that was added by hand must be in `extraArgs` of the ConfigMap kubeadm-config
- move backups and other copies out of /etc/kubernetes/manifests, and look in `journalctl -u kubelet` for why the pod was not replaced
- if the component is etcd and its version stays the same, add `--etcd-upgrade=false`
then: join
