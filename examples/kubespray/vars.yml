# What the node image has, in place of downloads.
kube_version: "{{ cluster_kubernetes_version[1:] }}"
etcd_image_repo: registry.k8s.io/etcd
etcd_image_tag: "{{ cluster_etcd_image_tag }}"
skip_downloads: true
local_release_dir: /opt/releases
kube_owner: root

# joinder routes the pods' traffic.
kube_network_plugin: none
kube_pods_subnet: "{{ cluster_pod_subnet }}"
kube_service_addresses: "{{ cluster_service_subnet }}"
kube_kubeadm_controller_extra_args: {allocate-node-cidrs: "false"}
kube_proxy_remove: true

# A container shares the host's kernel, swap and disk.
kube_resolv_conf: /kind/resolv.conf
kubelet_fail_cgroup_v1: false
kubelet_fail_swap_on: false
kubelet_swap_behavior: NoSwap
kubelet_protect_kernel_defaults: false
kubelet_image_gc_high_threshold: 100
eviction_hard: {memory.available: "0%", nodefs.available: "0%", imagefs.available: "0%"}
kubeadm_ignore_preflight_errors: "{{ cluster_ignored_preflight_errors.split(',') }}"

# After a lost quorum, each of its three retries would wait for five minutes.
discovery_timeout: 30s
