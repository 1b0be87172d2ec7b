title: A failed join has left a learner in etcd, which accepts only one
about: kubeadm does not remove it, so no other control-plane node can join.
frequency: common
endsIn: [too-many-learners, cluster-api-member-unhealthy]
signs:
- symptom: too-many-learners
  fact: abandoned-learner
  says: &left etcd accepts only one learner, and has {learner}; unless its node is joining right now, a failed join has left it
- fact: abandoned-learner
  lastResort: true
  says: *left
repair:
- if the learner's node is joining right now, wait for it. Otherwise that learner must leave etcd first
removes: abandoned-learner
then: reset
reproduce: {run: bugs/orphan-learner}
