title: etcd may not read or write its data directory
about: A restore or a copy has changed its owner, or SELinux denies the access.
frequency: rare
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down]
ruledOutBy: [worker, own-learner-started]
stops: api-server
signs:
- etcd: [<cannot access data directory|cannot access member directory|error listing data dir|failed to open database> … permission denied]
  until: [published local member]
repair:
- compare `ls -lZ /var/lib/etcd` on {node} with the user that etcd runs as, and correct the owner or the label
then: clean-up
