# shellcheck shell=sh
# Sets etcd's `imageTag` in the ConfigMap kubeadm-config.
# `$1`: the kubeconfig; `$2`: the tag, or nothing to remove it.
kubectl --kubeconfig "$1" -n kube-system get configmap kubeadm-config -o yaml |
sed -e '/ dataDir: /,/^    [a-z]/{/ imageTag: /d}' -e "s/^\( *\)dataDir: .*/&${2:+\n\1imageTag: $2}/" |
kubectl --kubeconfig "$1" replace -f - 2>&1
