# shellcheck shell=bash
# Runs in the only node of a management cluster: registers what Cluster API's managers need, and starts them.
# `$1`: the managers' folder; their names follow.
set -euo pipefail
cd "$1"
managers=("${@:2}")
export KUBECONFIG=/etc/kubernetes/admin.conf
pki=/etc/kubernetes/pki

# All objects have the newest version, so the conversion webhooks are not needed.
for manager in "${managers[@]}"; do
  kubectl apply --server-side -f "$manager/crd/bases" >/dev/null
  kubectl label -f "$manager/crd/bases" cluster.x-k8s.io/v1beta2=v1beta2 >/dev/null
done
kubectl apply --server-side -f crds.yaml >/dev/null
kubectl wait --for=condition=Established crd --all --timeout=60s >/dev/null

# The API server's certificate is also valid for 127.0.0.1, where it calls the webhooks.
mkdir -p certs log
cp $pki/apiserver.crt certs/tls.crt
cp $pki/apiserver.key certs/tls.key

ready() {
  { exec 3<>"/dev/tcp/127.0.0.1/$1" && printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && grep -q '200 OK' <&3; } 2>/dev/null
}

# KubeadmControlPlane does not watch Nodes. If kubeadm labels one after its pods are healthy, the Machine is only Ready at the next
# resync, whose default period is ten minutes.
sync_period=1m

# A manager that a fault kills or terminates starts again, as its pod would. One that crashes does not, so that the step reports it.
restart=(--property='RestartForceExitStatus=SIGKILL SIGTERM 0' --property=RestartSec=1)

port=9440
for manager in "${managers[@]}"; do
  systemd-run --quiet --unit="$manager" "${restart[@]}" --property=StandardOutput="append:$PWD/log/$manager.log" \
    --property=StandardError="append:$PWD/log/$manager.log" "$PWD/bin/$manager" --kubeconfig $KUBECONFIG \
    --webhook-cert-dir "$PWD/certs" --webhook-port $port --sync-period $sync_period \
    --health-addr 127.0.0.1:$((port + 1)) --diagnostics-address 127.0.0.1:$((port + 2)) --insecure-diagnostics
  port=$((port + 10))
done
port=9440
for manager in "${managers[@]}"; do
  until ready $((port + 1)); do
    systemctl --quiet is-active "$manager" || { echo "the manager $manager has ended:"; tail -n 5 "log/$manager.log"; exit 1; }
    sleep 0.2
  done
  sed -e "s|^    service:|    caBundle: $(base64 -w0 $pki/ca.crt)|" -e '/name: webhook-service/d' -e '/namespace: system/d' \
    -e "s|^      path: |    url: https://127.0.0.1:$port|" -e "s|^  name: \(.*-configuration\)|  name: $manager-\1|" \
    "$manager/webhook/manifests.yaml" | kubectl apply -f - >/dev/null
  port=$((port + 10))
done
