title: The kubelet is started without a kubeconfig
about: Its unit lacks kubeadm's drop-in `10-kubeadm.conf`, or another drop-in replaces its command.
frequency: rare
endsIn: [kubelet-down, member-not-started, api-server-not-ready]
ruledOutBy: [own-learner-started]
signs:
- kubelet: ["no client provided, cannot use webhook <authentication|authorization>"]
  until: ["Started kubelet !! .service !! : The"]
repair:
- correct the files that `systemctl cat kubelet` shows on {node}, so that the kubelet gets `--bootstrap-kubeconfig` and `--kubeconfig`; then `systemctl daemon-reload`
then: clean-up
