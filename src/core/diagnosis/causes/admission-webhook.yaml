title: An admission webhook does not respond, or refuses kubeadm's request
about: Its pods may be on a node that is drained, or its configuration may have outlived them.
frequency: occasional
endsIn: [api-server-not-ready]
explains: [upgrade-test-job]
signs:
- kubeadm: ['<error execution phase|FATAL|[ERROR CreateJob]> … failed calling webhook "{webhook}":']
  says: The admission webhook {webhook} does not respond
- kubeadm: ['<error execution phase|FATAL|[ERROR CreateJob]> … admission webhook "{webhook}" denied the request']
  says: The admission webhook {webhook} refuses kubeadm's request
repair:
- |
  bring its pods back, or exempt kube-system from it. This lists the webhooks:
  kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations
then: join
