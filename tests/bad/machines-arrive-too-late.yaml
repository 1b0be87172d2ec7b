version: 2
cluster: {controlPlanes: 3}
tasks:
- {name: init, init: {}}
- {name: join, join: {order: serial, provision: {delay: 6m}}}
