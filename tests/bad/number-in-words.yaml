version: 2
cluster: {controlPlanes: "three"}
tasks:
- {name: init, init: {}}
