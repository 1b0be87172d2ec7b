title: The ConfigMaps or roles that joining nodes need are missing
about: Usually `kubeadm init` did not finish, or was of a much older version.
frequency: occasional
endsIn: [api-server-not-ready]
signs:
- kubeadm:
  - "configmaps \"<kubeadm-config|kubelet-config>\" <is forbidden: User \"system:bootstrap|not found>"
  - "is forbidden: User \"system:bootstrap … cannot get resource \"nodes\""
- kubelet: ["cannot create certificate signing request: certificatesigningrequests.certificates.k8s.io is forbidden"]
  lastResort: true
repair:
- "on the first control plane: `kubeadm init phase upload-config all --config FILE` and `kubeadm init phase bootstrap-token --config FILE`, with the file of `kubeadm init`"
then: join
reproduce: {run: mistakes/kubeadm-config-forbidden}
