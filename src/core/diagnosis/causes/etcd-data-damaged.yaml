title: etcd's data is damaged
about: Usually after a power failure or a full disk, or in a copy that was made while etcd ran, as the backup of `kubeadm upgrade` is.
frequency: occasional
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down, etcd-unreachable, api-refused, api-silent]
explains: [member-down, api-server-down, wrong-endpoint]
ruledOutBy: [member-added, worker]
stops: api-server
signs:
- etcd:
  - "<walpb|wal|snap>: crc mismatch"
  - "wal: <file not found|max entry size limit exceeded|slice bounds out of range|snapshot not found>"
  - failed to recover v3 backend from snapshot
  - recovering backend from snapshot error
  - "freepages: failed to get all reachable pages"
  - "panic: <invalid page type|invalid freelist page|assertion failed: Page expected|page {page} already freed>"
  - <failed to open database|cannot open database> … <invalid database|checksum error|file size too small>
  - <failed to read WAL, cannot be repaired|read wal error>
  - database file … of the backend is missing
  - found data inconsistency with peers
  until: [published local member]
repair:
- delete nothing, and keep a copy of the data directory
- if the other members have a quorum, replace this one. Otherwise see "Save a backup" in `joinder explain recovery`, and restore an older backup only if no member has undamaged data
procedure:
- >-
  delete nothing; on {node}, keep a copy of etcd's data directory, by default with `cp -a /var/lib/etcd "$(mktemp -d /root/etcd-damaged-XXXX)"`
- with an external etcd, stop here, and follow https://etcd.io/docs/v3.6/op-guide/recovery/
- >-
  on another control-plane node: `etcdctl endpoint health --cluster`. If more than half of all members are healthy, they have all data: follow "Reset a control plane" in `joinder explain recovery` for the damaged one
- >-
  otherwise reset nothing, and start the members that are only stopped. If that gives no quorum, as with two members, an undamaged member still has newer data than your backups:
  follow "Save a backup" and "Begin again with one member" on its node
- restore an older backup, in the same way, only if no member has undamaged data
then: nothing
