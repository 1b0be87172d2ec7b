# shellcheck shell=sh
# Deletes the Node `$3` through the API server `$2`.
# `$1`: the kubeconfig.
kubectl --kubeconfig "$1" --server "$2" --request-timeout 10s delete node "$3" --ignore-not-found --timeout 30s 2>&1
