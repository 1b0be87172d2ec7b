title: The kernel's control groups are not as the kubelet needs them
about: Since 1.35 the kubelet refuses cgroup v1. On a Raspberry Pi, the memory controller is off by default.
frequency: occasional
endsIn: [kubelet-down, member-not-started, api-server-not-ready]
ruledOutBy: [own-learner-started]
hints: ["[WARNING SystemVerification]: cgroups v1 support is deprecated"]
stops: kubelet
signs:
- kubeadm: ["[ERROR SystemVerification]: <missing required cgroups|missing cgroups|cgroups v1 support is deprecated>"]
- kubelet:
  - kubelet is configured to not run on a host using cgroup v1
  - Following Cgroup subsystem not mounted
  until: ["Started kubelet !! .service !! : The"]
repair:
- boot with `systemd.unified_cgroup_hierarchy=1`, and on a Raspberry Pi with `cgroup_enable=memory`
then: clean-up
# No workflow reproduces it: containers have the control groups of the machine.
