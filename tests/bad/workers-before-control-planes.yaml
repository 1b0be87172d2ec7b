version: 2
cluster: {kubernetes: v1.36.3, controlPlanes: 3, workers: 1}
tasks:
- {name: init, init: {}}
- {name: join, join: {}}
- {name: first, upgrade: {to: v1.37, nodes: first}}
- {name: workers, upgrade: {to: v1.37, nodes: workers}}
