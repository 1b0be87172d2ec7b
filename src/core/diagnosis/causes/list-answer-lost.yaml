title: An etcd response timed out, and kubeadm did not retry
about: A bug of kubeadm ([kubernetes#143356](https://github.com/kubernetes/kubernetes/pull/143356)), fixed in 1.35.11, 1.36.7 and 1.37.3.
frequency: occasional
endsIn: [etcd-call-timed-out]
commands: [join]
signs:
- symptom: etcd-call-timed-out
  fact: own-member
  lastResort: true
repair:
- use kubeadm 1.35.11, 1.36.7, 1.37.3 or newer, or just try again
then: clean-up
reproduce: {run: mistakes/slow-answer}
