title: The node's name is not a valid DNS name
about: kubeadm takes the host name, which may not have an underscore.
frequency: rare
explains: [invalid-arguments]
signs:
- kubeadm: ["name: Invalid value: … RFC 1123 subdomain", "name: Invalid value: … DNS-1123 subdomain"]
repair:
- give the machine a host name of lower-case letters, digits, `-` and `.`, or use `--node-name`
then: join
reproduce: {run: mistakes/node-name-invalid}
