kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
- role: control-plane
- role: worker
- role: worker
- role: worker
  extraMounts:
  - {hostPath: ., containerPath: /data, readOnly: true}
