# The contents of the host's files that kubeadm reads. A trace only shows that it opens them.
- config: plain
  run: [init phase preflight --config=$CONFIG --dry-run]
  with:
  - {given: /proc/swaps has a partition and zram, setup: "replace_file /proc/swaps 'Filename Type' '/dev/sda2 partition' '/dev/zram0 partition'"}
  - {given: /proc/swaps has only its heading, setup: "replace_file /proc/swaps 'Filename Type'"}
  - {given: /proc/cgroups has disabled memory and pids, setup: "edit_file /proc/cgroups '/^(memory|pids)/s/1$/0/'"}
  - {given: /proc/cgroups lacks the optional controllers, setup: "edit_file /proc/cgroups '/^(hugetlb|blkio)/d'"}
  - {given: the kernel was built without overlayfs and cgroups, setup: "replace_kernel_config CONFIG_NAMESPACES=y '# CONFIG_OVERLAY_FS is not set' CONFIG_INET=m"}
  - {given: the host name is not in /etc/hosts, setup: "replace_file /etc/hosts '127.0.0.1 localhost'"}
  - {given: /etc/hosts has the host name at 127.0.1.1, setup: "replace_file /etc/hosts '127.0.0.1 localhost' '127.0.1.1 first'"}
  - {given: IP forwarding has the value 2, setup: replace_file /proc/sys/net/ipv4/ip_forward 2}
  - {given: OpenRC has enabled the kubelet, setup: "use_openrc && list_openrc_services 'kubelet | default'"}
  - {given: OpenRC has enabled kubelet-monitor and not the kubelet, setup: "use_openrc && list_openrc_services 'kubelet-monitor | default' 'kubelet |'"}
- config: plain
  run: [init phase preflight --config=$CONFIG --dry-run]
  with:
  - {set: &ipv6 {Init.localAPIEndpoint.advertiseAddress: "2001:db8::10"}, given: IPv6 forwarding is on, setup: &ipv6-on "replace_file /proc/sys/net/ipv6/conf/default/forwarding 1"}
  - {set: *ipv6, given: IPv6 forwarding is off, setup: &ipv6-off "replace_file /proc/sys/net/ipv6/conf/default/forwarding 0"}
  - {set: *ipv6, given: only IPv6 forwarding is on, setup: replace_file /proc/sys/net/ipv4/ip_forward 0 && replace_file /proc/sys/net/ipv6/conf/default/forwarding 1}
  - {set: &dual-stack {Cluster.networking.serviceSubnet: "10.64.0.0/16,fd00:64::/112"}, given: IPv6 forwarding is on, setup: *ipv6-on}
  - {set: *dual-stack, given: IPv6 forwarding is off, setup: *ipv6-off}

- config: plain
  run: [init phase control-plane apiserver --config=$CONFIG, init phase kubelet-start --config=$CONFIG]
  with:
  - {given: a second default route has a lower priority, setup: add_interface 198.51.100.10/24 && ip route add default dev eth1 metric 100}
  - {given: the default route has only a link-local address, setup: add_interface 169.254.0.10/16 && default_route dev eth1}
  - {given: the only default route is that of IPv6, setup: "add_interface 2001:db8::10/64 && default_route && ip -6 route add default via 2001:db8::1"}
  - {given: the node's address is on the loopback device, setup: add_interface 169.254.0.10/16 && default_route via 169.254.0.1 && ip address add 198.51.100.10/32 dev lo && undo ip address del 198.51.100.10/32 dev lo}
  - {given: /etc/resolv.conf names the stub of systemd-resolved, setup: "replace_file /etc/resolv.conf 'nameserver 127.0.0.53' 'search example.test'"}

- config: plain
  run: ["init --config=$CONFIG --skip-phases=preflight,$API_PHASES"]
  with:
  - {set: &rootless {Cluster.featureGates.RootlessControlPlane: true}, given: /etc/login.defs has another range for system users, setup: "keep_users && replace_file /etc/login.defs '# own' 'SYS_UID_MIN  300' 'SYS_UID_MAX 400' 'SYS_GID_MIN 500' 'SYS_GID_MAX 600'"}
  - {set: *rootless, given: /etc/passwd has one of kubeadm's users and an empty line, setup: "keep_users && printf '\\nkubeadm-etcd:x:200:200::/dev/null:/bin/false\\n' >>/etc/passwd"}

- run: [reset --force]
  with:
  - {given: a volume's mount point has a space in its name, setup: "mount_volume_at 'pods/a b'"}
  - {given: a volume is mounted inside another one, setup: mount_volume_at pods/a && mount_volume_at pods/a/inner}
  - {given: a volume is mounted twice, setup: mount_volume_at pods/a && mount_volume_at pods/a}
