# shellcheck shell=sh
# Creates the bootstrap token `$2` unless it exists.
# A token expires after a day, and a cluster that was created otherwise has another one.
# `$1`: the kubeconfig.
kubectl --kubeconfig "$1" -n kube-system get secret "bootstrap-token-${2%%.*}" >/dev/null 2>&1 ||
kubeadm --kubeconfig "$1" token create "$2" --ttl 24h 2>&1
