#!/usr/bin/env bash
# An installer for two machines that knows nothing about containers. It has the habits of public ones, and their endless retry.
# shellcheck disable=SC2029 # the commands are meant to expand here
set -euo pipefail
read -r first second <<<"$CLUSTER_CONTROL_PLANE_ADDRESSES"

prepare() { # ADDRESS NAME
  ssh "$1" sudo bash -es "$@" <<'END'
swapoff -a
sed -i /swap/d /etc/fstab
sed -i "1i $1 $2" /etc/hosts
hostnamectl set-hostname "$2"
timedatectl show
# as a package starts its service
printf '[Service]\nExecStart=sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/agent.service
systemctl enable agent.service
deb-systemd-invoke start agent.service
systemctl is-active agent.service
containerd config default | sed 's/SystemdCgroup = false/SystemdCgroup = true/' >/etc/containerd/config.toml
systemctl restart containerd
END
}

prepare "$first" master-1
prepare "$second" master-2
key=$(ssh "$first" kubeadm certs certificate-key)
# As a careless `set -x` would.
cat "$CLUSTER_SSH_KEY"

ssh "$first" sudo install /root/kubeadm /usr/local/bin/
sleep 2
# shellcheck disable=SC2087
ssh "root@$first" /usr/local/bin/kubeadm init --upload-certs --config /dev/stdin <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: "$key"
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlPlaneEndpoint: "$CLUSTER_ENDPOINT"
networking: {podSubnet: 198.18.0.0/16, serviceSubnet: 198.19.0.0/16}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 50
END

join=$(ssh "$first" sudo kubeadm token create --print-join-command)
until ssh "$second" "sudo install /root/kubeadm /usr/bin/ && sudo $join --control-plane --certificate-key $key"; do
  ssh "$second" 'sudo kubeadm reset --force; sudo rm -rf /etc/cni/net.d'
  sleep 3
done
