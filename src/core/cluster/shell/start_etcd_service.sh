# shellcheck shell=sh
# Installs etcd from the node's image of it, and starts it as a service.
# `$1`: the image's tag, or empty for the newest one. `$2`: the command line, quoted for systemd.
set -eu
export CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=1
unit=/etc/systemd/system/etcd.service
[ ! -e $unit ] || exit 0

image=$(ctr --namespace k8s.io images list --quiet | grep -F "/etcd:$1" | sort -V | tail -n 1)
[ -n "$image" ] || { echo "the node image has no image of etcd $1"; exit 1; }
mkdir -p /run/etcd-service
ctr --namespace k8s.io images mount "$image" /run/etcd-service >/dev/null
cp -L /run/etcd-service/usr/local/bin/etcd /usr/local/bin/
ctr --namespace k8s.io images unmount --rm /run/etcd-service >/dev/null

cat >$unit <<END
[Unit]
StartLimitIntervalSec=0

[Service]
ExecStart=$2
Restart=always
RestartSec=1

[Install]
WantedBy=multi-user.target
END
systemctl enable --now etcd
