title: kubeadm finds no flags in the kubelet's file kubeadm-flags.env
about: The upgrade to 1.35 edits this file, after it has replaced the static pods.
frequency: occasional
commands: [upgrade]
signs:
- kubeadm: [error reading kubelet env file, no flags found in file … kubeadm-flags.env]
repair:
- >-
  if /var/lib/kubelet/kubeadm-flags.env is missing or has no flag, write `KUBELET_KUBEADM_ARGS="--v=0"` into it. The static pods are upgraded already
then: join
