version: 2
tasks:
- {name: say, cmd: echo, args: ["{{ .cluster.cp2.address }}", "{{ .cluster.cp1.ipv6 }}"]}
