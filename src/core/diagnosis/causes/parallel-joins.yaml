title: Other control-plane nodes were joining at the same time
about: etcd takes one new member at a time, and kubeadm waits 2 minutes for its turn. While the second member starts, the API server can be unavailable for a moment.
frequency: common
endsIn: [too-many-learners, member-change-refused, api-silent]
commands: [join]
signs:
- symptom: too-many-learners
  fact: no-abandoned-learner
  says: Other control-plane nodes were joining, and took longer than kubeadm waits
repair:
- wait until the others have joined. Next time let fewer join at once, or raise `timeouts.etcdAPICall`
then: reset
reproduce: {run: mistakes/parallel-joins}
