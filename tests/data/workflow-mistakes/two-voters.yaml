version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: init, init: {}}
- {name: join, join: {}, expect: {members: {voters: 2}}}
