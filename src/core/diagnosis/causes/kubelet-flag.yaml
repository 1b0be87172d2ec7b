title: The kubelet exits because of a flag or setting that it does not accept
about: Often one that this version has removed, in `kubeletExtraArgs` or `/etc/default/kubelet`.
frequency: occasional
endsIn: [kubelet-down, member-not-started, api-server-not-ready, upgraded-pod-down]
stops: kubelet
signs:
- kubelet: ["<failed|Failed> to parse kubelet flag … unknown flag: {flag}"]
  until: ["Started kubelet !! .service !! : The"]
  says: The kubelet on {node} exits, because it has no flag {flag}
- kubelet:
  - failed to validate kubelet <configuration|flags>
  - labels specified with --node-labels
  - invalid kernel flag
  - failed to set feature gates from initial flags-based config
  - <failed|Failed> to parse kubelet flag
  unless: [using cgroup v1]
  until: ["Started kubelet !! .service !! : The"]
repair:
- correct it in `kubeletExtraArgs`, the KubeletConfiguration, `/etc/default/kubelet`, or after an upgrade in `/var/lib/kubelet/kubeadm-flags.env`
then: clean-up
reproduce: {run: mistakes/kubelet-flag}
