title: The certificate key is not the one with which the certificates were uploaded
about: Each `upload-certs` replaces the Secret, and earlier keys stop working.
frequency: common
signs:
- kubeadm:
  - error decoding secret data with provided key
  - error decoding certificate key
  - "cipher: message authentication failed"
  - "certificateKey: Invalid value"
repair:
- |
  on a working control-plane node, get a new key for `--certificate-key`:
  kubeadm init phase upload-certs --upload-certs
- if the API server is not on port 6443, see "Let control planes join" in `joinder explain recovery`
then: join
reproduce: {run: mistakes/certificate-key-wrong}
