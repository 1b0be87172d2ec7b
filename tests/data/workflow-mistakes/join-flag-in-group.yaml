version: 2
cluster: {controlPlanes: 2}
tasks:
- {name: init, init: {}}
- name: together
  group:
    tasks:
    - name: join
      join: {nodes: cp2, args: [--v, "5", --certificate-key, abc]}
      expect: {joins: {cp2: {fails: error decoding}}}
