version: 2
vars: {kubernetes: v1.36}
tasks:
- {name: init, init: {}}
- {name: label, cmd: echo, args: ["{{ .vars.kubernetes }}"]}
