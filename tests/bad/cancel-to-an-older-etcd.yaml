version: 2
cluster: {etcd: {members: 3, version: 3.7.4}}
tasks:
- {name: init, init: {}}
- {name: half way, downgrade: {to: 3.6.16, nodes: etcd2}}
- {name: cancel, downgrade: {to: 3.5.35, cancel: true}}
