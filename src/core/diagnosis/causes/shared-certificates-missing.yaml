title: The node lacks the certificates that all control-plane nodes share
about: Without `--certificate-key`, they must be copied to the node by hand.
frequency: common
signs:
- kubeadm:
  - "failure loading <certificate|key> for … open {path}: no such file or directory"
  - failure loading <certificate|key> for … no such file or directory
repair:
- |
  on a working control-plane node, get a new key for `--certificate-key`:
  kubeadm init phase upload-certs --upload-certs
- if the API server is not on port 6443, see "Let control planes join" in `joinder explain recovery`
then: join
reproduce: {run: mistakes/shared-certificates-missing}
