title: The disk for etcd's data is full or read-only
about: etcd needs 128 MB for its log alone.
frequency: occasional
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down]
ruledOutBy: [worker]
stops: api-server
signs:
- etcd: [<WAL|wal|snapshot|data directory|/member> … <no space left on device|read-only file system>]
  until: [published local member]
repair:
- make room on the disk of etcd's data directory; see `df -h /var/lib/etcd` on {node}
then: clean-up
reproduce: {run: mistakes/disk-full}
