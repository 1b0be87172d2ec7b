version: 2
cluster:
  controlPlanes: 2
  nodes:
  - {nodes: cp3, hostname: "two words"}
  - {nodes: leader, mounts: [/data]}
  - nodes: cp2
    files: {/tmp/marker: x}
    kubeadm: "{kind: ClusterConfiguration}"
tasks:
- {name: init, init: {}}
