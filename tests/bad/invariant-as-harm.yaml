version: 2
tasks:
- init: {}
  breaks: {nodes: cp1, harm: [no-etcd-crash]}
