# What each command of kubeadm v1.36.3 finds on a node, by scripts/release/update-host-facts.
init:
  absent:
  - /etc/kubernetes/admin.conf
  - /etc/kubernetes/controller-manager.conf
  - /etc/kubernetes/kubelet.conf
  - /etc/kubernetes/manifests/etcd.yaml
  - /etc/kubernetes/manifests/kube-apiserver.yaml
  - /etc/kubernetes/manifests/kube-controller-manager.yaml
  - /etc/kubernetes/manifests/kube-scheduler.yaml
  - /etc/kubernetes/pki
  - /etc/kubernetes/pki/apiserver-etcd-client.crt
  - /etc/kubernetes/pki/apiserver-etcd-client.key
  - /etc/kubernetes/pki/apiserver-kubelet-client.crt
  - /etc/kubernetes/pki/apiserver-kubelet-client.key
  - /etc/kubernetes/pki/apiserver.crt
  - /etc/kubernetes/pki/apiserver.key
  - /etc/kubernetes/pki/ca.crt
  - /etc/kubernetes/pki/ca.key
  - /etc/kubernetes/pki/etcd
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/etcd/ca.key
  - /etc/kubernetes/pki/etcd/healthcheck-client.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.key
  - /etc/kubernetes/pki/etcd/peer.crt
  - /etc/kubernetes/pki/etcd/peer.key
  - /etc/kubernetes/pki/etcd/server.crt
  - /etc/kubernetes/pki/etcd/server.key
  - /etc/kubernetes/pki/front-proxy-ca.crt
  - /etc/kubernetes/pki/front-proxy-ca.key
  - /etc/kubernetes/pki/front-proxy-client.crt
  - /etc/kubernetes/pki/front-proxy-client.key
  - /etc/kubernetes/pki/sa.key
  - /etc/kubernetes/scheduler.conf
  - /etc/kubernetes/super-admin.conf
  - /etc/pki/ca-trust
  - /etc/pki/tls/certs
  - /root/.kube/config
  - /var/lib/etcd
  - /var/lib/kubelet
  - /var/lib/kubelet/pki/kubelet-client-current.pem
  - /var/run/cri-dockerd.sock
  - /var/run/crio/crio.sock
  enabled:
  - kubelet
  inactive:
  - firewalld
  - systemd-resolved
  present:
  - /etc/ca-certificates
  - /etc/kubernetes
  - /etc/kubernetes/manifests
  - /proc/cgroups
  - /proc/config.gz
  - /proc/swaps
  - /usr/bin/cp
  - /usr/bin/mount
  - /usr/local/share/ca-certificates
  - /usr/sbin/losetup
  - /usr/share/ca-certificates
  - /var/run/containerd/containerd.sock
certs:
  absent:
  - /root/.kube/config
  present:
  - /etc/kubernetes
  - /etc/kubernetes/admin.conf
  - /etc/kubernetes/controller-manager.conf
  - /etc/kubernetes/kubelet.conf
  - /etc/kubernetes/manifests/kube-apiserver.yaml
  - /etc/kubernetes/pki
  - /etc/kubernetes/pki/apiserver-etcd-client.crt
  - /etc/kubernetes/pki/apiserver-kubelet-client.crt
  - /etc/kubernetes/pki/apiserver.crt
  - /etc/kubernetes/pki/ca.crt
  - /etc/kubernetes/pki/ca.key
  - /etc/kubernetes/pki/etcd
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/etcd/ca.key
  - /etc/kubernetes/pki/etcd/healthcheck-client.crt
  - /etc/kubernetes/pki/etcd/peer.crt
  - /etc/kubernetes/pki/etcd/server.crt
  - /etc/kubernetes/pki/front-proxy-ca.crt
  - /etc/kubernetes/pki/front-proxy-ca.key
  - /etc/kubernetes/pki/front-proxy-client.crt
  - /etc/kubernetes/scheduler.conf
  - /etc/kubernetes/super-admin.conf
  - /var/lib/kubelet/instance-config.yaml
token:
  absent:
  - /root/.kube/config
  present:
  - /etc/kubernetes/admin.conf
kubeconfig:
  absent:
  - /root/.kube/config
  present:
  - /etc/kubernetes/admin.conf
  - /etc/kubernetes/pki/ca.crt
  - /etc/kubernetes/pki/ca.key
upgrade:
  absent:
  - /etc/pki/ca-trust
  - /etc/pki/tls/certs
  - /root/.kube/config
  inactive:
  - systemd-resolved
  present:
  - /etc/ca-certificates
  - /etc/kubernetes
  - /etc/kubernetes/admin.conf
  - /etc/kubernetes/kubelet.conf
  - /etc/kubernetes/manifests/etcd.yaml
  - /etc/kubernetes/manifests/kube-apiserver.yaml
  - /etc/kubernetes/manifests/kube-controller-manager.yaml
  - /etc/kubernetes/manifests/kube-scheduler.yaml
  - /etc/kubernetes/pki/ca.crt
  - /etc/kubernetes/pki/ca.key
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.key
  - /etc/kubernetes/super-admin.conf
  - /proc/cgroups
  - /proc/config.gz
  - /usr/bin/cp
  - /usr/local/share/ca-certificates
  - /usr/share/ca-certificates
  - /var/lib/kubelet
  - /var/lib/kubelet/config.yaml
  - /var/lib/kubelet/instance-config.yaml
  - /var/run/containerd/containerd.sock
reset:
  absent:
  - /root/.kube/config
  - /var/run/cri-dockerd.sock
  - /var/run/crio/crio.sock
  present:
  - /etc/kubernetes/admin.conf
  - /etc/kubernetes/kubelet.conf
  - /etc/kubernetes/manifests
  - /etc/kubernetes/manifests/kube-apiserver.yaml
  - /etc/kubernetes/pki
  - /etc/kubernetes/pki/etcd/ca.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.key
  - /var/lib/etcd
  - /var/lib/kubelet
  - /var/lib/kubelet/instance-config.yaml
  - /var/run/containerd/containerd.sock
join:
  absent:
  - /etc/kubernetes/admin.conf
  - /etc/kubernetes/bootstrap-kubelet.conf
  - /etc/kubernetes/controller-manager.conf
  - /etc/kubernetes/kubelet.conf
  - /etc/kubernetes/manifests/etcd.yaml
  - /etc/kubernetes/manifests/kube-apiserver.yaml
  - /etc/kubernetes/manifests/kube-controller-manager.yaml
  - /etc/kubernetes/manifests/kube-scheduler.yaml
  - /etc/kubernetes/pki
  - /etc/kubernetes/pki/apiserver-etcd-client.crt
  - /etc/kubernetes/pki/apiserver-etcd-client.key
  - /etc/kubernetes/pki/apiserver-kubelet-client.crt
  - /etc/kubernetes/pki/apiserver-kubelet-client.key
  - /etc/kubernetes/pki/apiserver.crt
  - /etc/kubernetes/pki/apiserver.key
  - /etc/kubernetes/pki/etcd
  - /etc/kubernetes/pki/etcd/healthcheck-client.crt
  - /etc/kubernetes/pki/etcd/healthcheck-client.key
  - /etc/kubernetes/pki/etcd/peer.crt
  - /etc/kubernetes/pki/etcd/peer.key
  - /etc/kubernetes/pki/etcd/server.crt
  - /etc/kubernetes/pki/etcd/server.key
  - /etc/kubernetes/pki/front-proxy-client.crt
  - /etc/kubernetes/pki/front-proxy-client.key
  - /etc/kubernetes/scheduler.conf
  - /etc/pki/ca-trust
  - /etc/pki/tls/certs
  - /root/.kube/config
  - /var/lib/etcd
  - /var/lib/kubelet
  - /var/run/cri-dockerd.sock
  - /var/run/crio/crio.sock
  enabled:
  - kubelet
  inactive:
  - firewalld
  - systemd-resolved
  present:
  - /etc/ca-certificates
  - /etc/kubernetes
  - /etc/kubernetes/manifests
  - /proc/cgroups
  - /proc/config.gz
  - /proc/swaps
  - /usr/bin/cp
  - /usr/bin/mount
  - /usr/local/share/ca-certificates
  - /usr/sbin/losetup
  - /usr/share/ca-certificates
  - /var/lib/kubelet/pki/kubelet-client-current.pem
  - /var/run/containerd/containerd.sock
