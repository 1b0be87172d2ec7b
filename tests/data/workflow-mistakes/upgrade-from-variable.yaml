version: 2
vars: {kubernetes: v1.36}
cluster: {kubernetes: "{{ .vars.kubernetes }}"}
tasks:
- {name: init, init: {}}
- {name: upgrade, upgrade: {to: v1.37}}
