title: kube-vip uses admin.conf, which has no permissions until `kubeadm init` reaches the endpoint
about: Since 1.29, only super-admin.conf works from the start. So kube-vip never takes the virtual address, and a kubeadm that calls the endpoint waits in vain.
frequency: occasional
endsIn: [init-endpoint-silent, api-server-not-ready, api-silent, api-refused]
explains: [endpoint-unreachable, wrong-endpoint]
commands: [init]
signs:
- with: ['"<plndr-cp-lock|plndr-svcs-lock>" is forbidden: User "kubernetes-admin"']
repair:
- on the first node, let the `hostPath` in kube-vip's manifest name /etc/kubernetes/super-admin.conf, and change it back after the init
- or use a kubeadm whose init calls its own API server, such as 1.36.1 or later
then: reset
