apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
caCertPath: ca.pem
discovery: {file: {kubeConfigPath: "http://lb/x.conf"}}
