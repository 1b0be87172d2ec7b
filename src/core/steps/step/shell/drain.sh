# shellcheck shell=sh
# Drains the Node `$3` through the API server `$2`. If that takes more than `$4` seconds, it says which pods are left.
# `$1`: the kubeconfig.
export KUBECONFIG="$1"
output=$(kubectl --server "$2" drain "$3" --force --ignore-daemonsets --delete-emptydir-data --timeout "$4s" 2>&1) && exit

terminating=$(kubectl --server "$2" --request-timeout 5s get pods --all-namespaces --field-selector "spec.nodeName=$3" \
  --output 'jsonpath={range .items[?(@.metadata.deletionTimestamp)]} {.metadata.namespace}/{.metadata.name}{end}')
if [ -n "$terminating" ]; then
  echo "after $4 s, these evicted pods are still terminating:$terminating"
else
  echo "$output" | tail -n 3
fi
exit 1
