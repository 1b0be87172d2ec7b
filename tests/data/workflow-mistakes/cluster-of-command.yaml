version: 2
cluster: {name: kind, offline: true}
tasks:
- {name: create, cmd: kind, args: [create, cluster]}
- {name: e2e, when: {kubernetes: ">=1.30"}, cmd: ./e2e.sh, expect: {members: {voters: 3, when: {etcd: ">=3.5"}}}}
