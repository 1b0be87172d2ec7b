title: The node has lost its etcd data or the newest part of it, but its member is still in the list
about: It was reset or reinstalled, and joins again with the same address. [An upgrade that kubeadm rolls back](guides/etcd-rollback.md) can do the same.
frequency: occasional
endsIn: [api-server-not-ready, member-not-started]
ruledOutBy: [worker]
stops: api-server
signs:
- etcd: ["tocommit({index}) is out of range [lastIndex({last})]"]
  unless: ["[lastIndex(0)]"]
  until: [published local member]
  says: etcd has only an older part of its data, as after kubeadm's rollback of an upgrade
  repair:
  - after a failed `kubeadm upgrade`, restart no other member, and follow `joinder explain etcd-rollback`
  - otherwise, replace this member as `joinder explain member-lost-data` shows
- etcd:
  - tocommit({index}) is out of range [lastIndex(0)]
  - member {id} has already been bootstrapped
  until: [published local member]
- symptom: api-server-not-ready
  kubeadm: [for the added etcd member already exists. Skipping etcd member addition]
  lastResort: true
repair:
- "do not start its old member again: it must be replaced"
- if the others have no quorum without it, as with two members, follow "Begin again with one member" in `joinder explain recovery`
procedure:
- >-
  do not start its old member again. If no join has failed, replace the node as "Reset a control plane" in `joinder explain recovery` shows
- >-
  if the others have no quorum without it, as with two members, it cannot be removed: first follow "Save a backup" and "Begin again with one member" on a node that has its data
then: clean-up
reproduce: {run: mistakes/member-lost-data}
