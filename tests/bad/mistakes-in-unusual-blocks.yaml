version: 2
cluster:
  controlPlanes: 3
  kubeadm: |
    kind: InitConfiguration
    certificateKey:
    e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204
    skipPhases: []
tasks:
- {name: create, create: {}}
- {name: init, init: {}}
- name: the block begins with a blank line
  join:
    nodes: cp2
    kubeadm: &patch |

      kind: JoinConfiguration
      patches:
        kind: a
        kind: b
- name: an alias, before a text with the same lines
  join: {nodes: cp3, kubeadm: *patch}
- name: a group without nodes is no typo
  exec:
    nodes: [first, workers]
    script: |
      kind: JoinConfiguration
      patches:
        kind: a
        kind: b
