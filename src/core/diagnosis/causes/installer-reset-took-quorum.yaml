title: The installer has reset a node before its etcd member was removed
about: kubeadm cannot remove the member of a node that has not registered, but stops it and deletes its data anyway. For a cluster in that state, see `joinder explain quorum-lost`.
frequency: rare
signs:
- fact: reset-took-quorum
repair:
- change the order of the steps in the installer's retry
procedure:
- in the installer's retry, first look for the failed node's address in etcd's member list, on a working node
- if it is there, remove that member. Retry for some seconds, and give up without a reset if that fails
- only then let it reset the failed node; with an external etcd, add `--skip-phases=remove-etcd-member`
- delete its Node object if it has one, and join again
then: nothing
