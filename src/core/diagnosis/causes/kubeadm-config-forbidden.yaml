title: A joining node lacks a ConfigMap that it needs, or a permission
about: Usually `kubeadm init` did not finish, or was run with a much older kubeadm.
frequency: occasional
endsIn: [api-server-not-ready]
signs:
- kubeadm:
  - "configmaps \"<kubeadm-config|kubelet-config>\" <is forbidden: User \"system:bootstrap|not found>"
  - "is forbidden: User \"system:bootstrap … cannot get resource \"nodes\""
- kubelet: ["cannot create certificate signing request: certificatesigningrequests.certificates.k8s.io is forbidden"]
  lastResort: true
repair:
- on a control-plane node, run the phases `upload-config` and `bootstrap-token` of `kubeadm init` again, with the cluster's current configuration
procedure:
- |
  on a control-plane node, save the stored configuration:
  (kubectl -n kube-system get configmap kubeadm-config -o jsonpath='{.data.ClusterConfiguration}' && echo && echo --- && kubectl -n kube-system get configmap kubelet-config -o jsonpath='{.data.kubelet}') >/root/stored.yaml
- "only if that reports a missing ConfigMap, add its document to /root/stored.yaml: from the file of `kubeadm init` with the current version and all later changes, or for the kubelet from /var/lib/kubelet/config.yaml"
- |
  create what is missing:
  grep -q ClusterConfiguration /root/stored.yaml && grep -q KubeletConfiguration /root/stored.yaml && kubeadm init phase upload-config all --config /root/stored.yaml && kubeadm init phase bootstrap-token --config /root/stored.yaml
then: join
reproduce: {run: mistakes/kubeadm-config-forbidden}
