title: The directory for etcd's data is not empty
about: It has an earlier member's data, or it is a new ext4 volume with `lost+found`.
frequency: occasional
signs:
- kubeadm: ["[ERROR DirAvailable--{check}]: {data_dir} is not empty", "[ERROR DirAvailable--var-lib-etcd]"]
repair:
- if {data_dir} only has `lost+found`, or a restored cluster that an init is to keep, add `--ignore-preflight-errors=DirAvailable--{check}`
- if it belongs to the external etcd, set `etcd.external` instead
removes: old-etcd-data
then: join
reproduce: {run: mistakes/lost-and-found}
