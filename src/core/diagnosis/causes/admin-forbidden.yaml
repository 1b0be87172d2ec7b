title: The user of admin.conf has no permissions
about: Since 1.29 it gets them from the ClusterRoleBinding kubeadm:cluster-admins, which is missing if `kubeadm init` did not finish.
frequency: rare
commands: [join, upgrade]
signs:
- kubeadm: ['<error execution phase|FATAL> … is forbidden: User "kubernetes-admin" cannot']
- with: ['nodes is forbidden: User "kubernetes-admin" cannot list']
  lastResort: true
repair:
- |
  unless it was deleted on purpose, create the binding on the node of `kubeadm init`:
  kubectl --kubeconfig /etc/kubernetes/super-admin.conf create clusterrolebinding kubeadm:cluster-admins --clusterrole=cluster-admin --group=kubeadm:cluster-admins
then: reset
