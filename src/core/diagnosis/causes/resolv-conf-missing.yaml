title: The node lacks the resolv.conf that the cluster's kubelets are told to use
about: The setting comes from the first node, which may have systemd-resolved while this one does not.
frequency: rare
endsIn: [member-not-started, api-server-not-ready]
ruledOutBy: [own-learner-started]
stops: api-server
signs:
- kubelet: ["<sandbox config|GeneratePodSandboxConfig> … open {folder}/resolv.conf: no such file or directory"]
  says: The kubelet on {node} starts no pod, because {folder}/resolv.conf is missing
repair:
- create {folder}/resolv.conf on {node}, or change `resolvConf` for its kubelet
then: clean-up
reproduce: {run: mistakes/resolv-conf-missing}
