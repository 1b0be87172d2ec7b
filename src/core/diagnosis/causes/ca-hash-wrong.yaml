title: The hash in the join command is not that of the cluster's CA
about: The command is from another cluster, from before a new `kubeadm init`, or was not copied whole.
frequency: occasional
endsIn: [api-silent]
commands: [join]
stops: discovery
signs:
- kubeadm:
  - none of the public keys … are pinned
  - public key … not pinned
  - invalid discovery token CA certificate hash
  - "identity of the API Server: encoding/hex"
  - expected a 32 byte SHA-256 hash
repair:
- |
  on a working control-plane node, get a new command:
  kubeadm token create --print-join-command
then: join
reproduce: {run: mistakes/ca-hash-wrong}
