title: etcd 3.6 does not start, because etcd 3.5 did not store promotions completely
about: A bug of etcd 3.5.1 to 3.5.19 ([etcd#19557](https://github.com/etcd-io/etcd/issues/19557)); see [etcd's advice](https://etcd.io/blog/2025/zombie_members_upgrade/).
frequency: rare
endsIn: [upgraded-pod-down]
signs:
- etcd: ["<discovery failed|panic> … membership: too many learner members in cluster"]
repair:
- go back to 3.5, upgrade all members to 3.5.26 or newer, and only then to 3.6
then: nothing
reproduce: {run: bugs/promotion-lost-on-upgrade --var etcd=3.5.16}
