apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlPlaneEndpoint: 192.0.2.10:6443
imageRepository: registry.example
apiServer:
  extraArgs: [{name: audit-policy-file, value: /etc/audit/policy.yaml}]
  extraVolumes: [{name: audit, hostPath: /etc/audit, mountPath: /etc/audit}]
