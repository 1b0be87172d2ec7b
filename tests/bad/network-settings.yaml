version: 2
cluster:
  endpoint: first-node
  loadBalancer: true
  ports: {endpoint: 8443}
invariants: {off: [started], violated: [started]}
tasks:
- {name: init, init: {}}
