title: etcd was electing a leader, or was overloaded, when kubeadm made a request
about: kubeadm does not repeat every request. Another join or a slow disk can be the reason.
frequency: rare
endsIn: [etcd-call-timed-out]
signs:
- kubeadm:
  - "error <downloading the secret|execution phase> … etcdserver: <leader changed|request timed out>"
  lastResort: true
repair:
- if it happens again, let one control-plane node join at a time, and look for `slow fdatasync` in etcd's log
then: clean-up
# No workflow reproduces it: joinder cannot time an election to one request.
