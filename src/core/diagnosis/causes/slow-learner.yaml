title: The new member is too slow to catch up before kubeadm gives up
about: The store is large, the disk is slow, or the network loses large packets because of its MTU.
frequency: occasional
endsIn: [member-not-started, etcd-call-timed-out]
hints: [slow fdatasync, leader is overloaded likely from slow disk, failed to send database snapshot]
commands: [join]
signs:
- kubeadm: [can only promote a learner member which is in sync with leader]
  fact: own-learner-started
  lastResort: true
repair:
- defragment one member at a time, check the disk and the MTU, and raise `timeouts.etcdAPICall` in the JoinConfiguration
then: clean-up
# No workflow reproduces it: containers share the disk of the machine.
