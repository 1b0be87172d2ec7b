title: The uploaded certificates have expired, or were never uploaded
about: The Secret kubeadm-certs is deleted after two hours.
frequency: common
signs:
- kubeadm:
  - Secret "kubeadm-certs" was not found
  - secrets "kubeadm-certs" <is forbidden|not found>
repair:
- |
  on a working control-plane node, get a new key for `--certificate-key`:
  kubeadm init phase upload-certs --upload-certs
- with another port or address, or an external etcd, see "Let control planes join" in `joinder explain recovery`
then: join
reproduce: {run: mistakes/certificate-key-expired}
