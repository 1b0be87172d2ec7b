title: systemd cannot execute the binary of the kubelet, the runtime or etcd
about: It is not at the path in the unit, is not executable, is built for a different CPU, or SELinux forbids it.
frequency: rare
endsIn: [kubelet-down, member-not-started, api-server-not-ready, upgraded-pod-down, etcd-unreachable]
explains: [kubelet-stopped, runtime-down]
stops: api-server
signs:
- with: ["<kubelet|containerd|crio|etcd>.service: <Main process exited, code=exited, status=203/EXEC|Failed at step EXEC>"]
repair:
- run the binary that `systemctl cat UNIT` names with `--version`, and correct its path, mode or architecture. With SELinux, run `restorecon` on it
then: clean-up
