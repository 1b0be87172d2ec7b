title: kubeadm or the kubelet gets no usable response from the container runtime
about: It does not run, or it is containerd from Docker's package, whose configuration disables the CRI plugin.
frequency: common
endsIn: [kubelet-down, member-not-started, upgraded-pod-down]
explains: [image-missing]
stops: pods
signs:
- with: ["<for endpoint unix://{path}: rpc error|dial unix {path}: connect>"]
  kubeadm: ["[ERROR CRI]", "[ERROR ContainerRuntime", failed to create new CRI runtime service]
  unless: [containerd.sock]
  says: &socket The container runtime at {path} gives no usable response
  repair: &named
  - start the service that listens on {path}, or name the right socket with `--cri-socket`
- kubelet: ["failed to run Kubelet: … for endpoint unix://{path}: rpc error"]
  unless: [containerd.sock]
  until: ["Started kubelet !! .service !! : The"]
  says: *socket
  repair: *named
- kubeadm: ["<[ERROR CRI]|container runtime is not running|failed to create new CRI runtime service> … unknown service runtime.v1"]
  says: The container runtime on {node} runs, but its CRI plugin is disabled or too old
- kubeadm: ["[ERROR CRI]", "[ERROR ContainerRuntime"]
- kubeadm: ["error execution phase … failed to create new CRI runtime service"]
- kubelet: ["failed to run Kubelet: … <validate service connection|unable to determine runtime API version|failed to get docker version>"]
  until: ["Started kubelet !! .service !! : The"]
repair:
- remove `cri` from `disabled_plugins` in `/etc/containerd/config.toml`, if it is there
- |
  restart your runtime, such as:
  systemctl restart containerd
then: join
reproduce: {run: mistakes/runtime-down}
