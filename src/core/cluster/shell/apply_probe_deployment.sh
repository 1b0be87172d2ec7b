# shellcheck shell=sh
# Creates a Deployment of CoreDNS with its ConfigMap and Service.
# `$1`: the kubeconfig; `$2`: the name of all objects.
set -eu
export KUBECONFIG="$1"
image=$(kubectl -n kube-system get deployment coredns -o 'jsonpath={.spec.template.spec.containers[0].image}')
kubectl apply -f - <<EOF
apiVersion: v1
kind: ConfigMap
metadata: {name: $2}
data:
  Corefile: |
    .:5353 {
      errors
      log
      health :8080
      forward . /etc/resolv.conf
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $2}
spec:
  selector: {matchLabels: {app: $2}}
  template:
    metadata: {labels: {app: $2}}
    spec:
      tolerations: [{operator: Exists}]
      # whole pods of another user need more of a node than others
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      containers:
      - name: dns
        image: $image
        imagePullPolicy: IfNotPresent
        args: ["-conf", "/etc/coredns/Corefile"]
        readinessProbe: {httpGet: {path: /health, port: 8080}, periodSeconds: 1}
        volumeMounts: [{name: config, mountPath: /etc/coredns}]
      volumes: [{name: config, configMap: {name: $2}}]
---
apiVersion: v1
kind: Service
metadata: {name: $2}
spec:
  type: NodePort
  selector: {app: $2}
  ports: [{port: 80, targetPort: 8080}]
EOF
