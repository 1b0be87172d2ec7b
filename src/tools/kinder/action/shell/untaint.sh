# shellcheck shell=sh
# Removes the taint `$3` from the Node `$2`, if it has it.
# `$1`: the kubeconfig.
kubectl --kubeconfig "$1" get node "$2" -o 'jsonpath={.spec.taints[*].key}' | grep -q "$3" || exit 0
kubectl --kubeconfig "$1" taint nodes "$2" "$3-" 2>&1
