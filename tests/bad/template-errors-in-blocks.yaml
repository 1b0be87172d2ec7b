version: 2
vars: {n: 1}
tasks:
- name: a brace is missing
  exec:
    nodes: cp1
    script: |
      echo one

      echo "{{ .vars.n }"
- name: it fails while it is evaluated
  exec:
    nodes: cp1
    script: |-
      echo one
      echo {{ eq .vars.n 1.5 }}
      echo three
