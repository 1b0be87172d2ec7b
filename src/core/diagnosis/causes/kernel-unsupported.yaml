title: kubeadm does not accept the node's kernel
about: It is too old, or its configuration cannot be read, as in many containers.
frequency: rare
signs:
- kubeadm:
  - "[ERROR SystemVerification]: <unsupported kernel release|kernel release|unexpected kernel config|failed to parse kernel config>"
repair:
- install a newer kernel, or accept this one with `--ignore-preflight-errors=SystemVerification`
then: join
# No workflow reproduces it: containers have the kernel of the machine.
