version: 2
cluster: {kubernetes: v1.35, controlPlanes: 3}
tasks:
- {name: too early, capi: {replicas: 1, kubernetes: v1.35.5}}
- {name: patch, capi: {kubernetes: v1.35.5}}
- {name: same, capi: {kubernetes: v1.35.5}}
- {name: far, capi: {kubernetes: v1.37}}
- {name: no version, capi: {kubernetes: newest}}
- {name: both, capi: {replicas: 3, parallel: true, kubernetes: v1.37.3}}
- {name: with kubeadm, upgrade: {to: v1.38}}
- {name: gone, capi: {delete: true, kubernetes: v1.38}}
