version: "2"
summary:
cluster: {controlPlanes: "2", fast: "true"}
tasks:
- {name: init, init: {}}
- {name: join, join: {}, expect: {members: {voters: "2"}}}
