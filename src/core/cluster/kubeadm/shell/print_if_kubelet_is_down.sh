# shellcheck shell=sh
# Prints something if the node has joined, and its kubelet does not run.
[ ! -e /etc/kubernetes/kubelet.conf ] || systemctl is-active --quiet kubelet || echo down
