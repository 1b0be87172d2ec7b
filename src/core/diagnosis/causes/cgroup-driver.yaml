title: The kubelet and the container runtime use different cgroup drivers
about: The kubelet then exits, or pods are killed again and again.
frequency: common
endsIn: [kubelet-down, member-not-started, api-server-not-ready, upgraded-pod-down]
hints: ["Pod sandbox changed, it will be killed and re-created", detected "cgroupfs" as the Docker cgroup driver]
stops: pods
signs:
- kubelet:
  - kubelet cgroup driver … is different from docker cgroup driver
  - expected cgroupsPath to be of format "slice:prefix:name"
  - cgroup-parent for systemd cgroup should be a valid slice
  - systemd slice received as parent
repair:
- "let the runtime use systemd's driver, and restart it: `SystemdCgroup = true` for containerd, `native.cgroupdriver=systemd` for Docker"
then: clean-up
# No workflow reproduces it: the kubelet takes the driver from containerd 2, which the nodes have.
