version: 2
cluster: {etcd: {members: 3}}
tasks:
- {name: init, init: {}, expect: {members: {voters: 3, when: {kubernetes: ">=1.30"}}}}
- {name: check, when: {kubernetes: ">=1.30"}, expect: {members: {voters: 1}}}
- {name: known, when: {etcd: ">=3.5"}, expect: {members: {voters: 3}}}
