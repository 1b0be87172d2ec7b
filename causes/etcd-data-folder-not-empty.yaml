title: The folder for etcd's data is not empty
about: It has an earlier member's data, or it is a new ext4 volume with `lost+found`.
frequency: occasional
signs:
- kubeadm: ["[ERROR DirAvailable--var-lib-etcd]", "[ERROR DirAvailable … etcd … is not empty"]
repair:
- if the folder only has `lost+found`, add `--ignore-preflight-errors=DirAvailable--var-lib-etcd`
- if it has `member`, make sure that `etcdctl member list` does not have {node}, and move that folder away
then: join
reproduce: {run: mistakes/lost-and-found}
