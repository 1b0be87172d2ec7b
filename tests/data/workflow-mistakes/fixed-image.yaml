version: 2
matrix: {kubernetes: [v1.35, v1.37]}
cluster: {image: "my/node:v1.35.0", kubernetes: "{{ .vars.kubernetes }}"}
tasks: [{name: init, init: {}}]
