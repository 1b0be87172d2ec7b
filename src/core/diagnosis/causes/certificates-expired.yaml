title: The certificates of the cluster have expired, or the node's clock is far ahead
about: They are valid for a year, unless an upgrade renews them.
frequency: occasional
endsIn: [certificate-dates, api-silent, api-refused, etcd-unreachable, member-not-started, upgraded-pod-down, cluster-api-member-unhealthy]
explains: [member-down, copied-certificates]
signs:
- fact: ca-expired
  says: &ca A certificate authority (CA) of the cluster has expired
  repair: &new-ca
  - check `date -u`. If it is right, kubeadm cannot help, because it renews no CA. Follow https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/
# The rows of `kubeadm certs check-expiration`.
- with: ["ca <Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec> {date} UTC <invalid>"]
  says: *ca
  repair: *new-ca
- with: ["UTC <invalid> <ca |etcd-ca |front-proxy-ca |>yes"]
  says: A certificate has expired that an external CA has issued
  repair:
  - check `date -u`. If it is right, have that CA issue a new one; kubeadm has no key to renew it with
- with: [UTC <invalid>]
- fact: certificate-expired
  says: A certificate of the cluster has expired
- kubeadm: ["configmaps/<cluster-info|kubeadm-config> … certificate has expired or is not yet valid: current time … is after {time}"]
# Any other client that etcd rejects need not be a part of the control plane.
- etcd: ["rejected connection <on peer endpoint|on client endpoint,remote-addr:127.0.0.1:|on client endpoint,remote-addr:[::1]:|,remote-addr:127.0.0.1:|from 127.0.0.1:> … certificate has expired or is not yet valid: current time … is after {time}"]
- kubeadm: ["<error execution phase|FATAL|Unable to connect to the server> … certificate has expired or is not yet valid: current time … is after {time}", "the certificate has expired: NotBefore"]
- apiServer: ["authentication handshake failed … certificate has expired or is not yet valid: current time … is after {time}"]
- with: ["certificate has expired or is not yet valid: current time … is after {time}"]
  unless: [failed calling webhook, failed to pull, Unable to authenticate the request, rejected connection]
  lastResort: true
  says: A certificate has expired, or the node's clock is far ahead
  repair:
  - |
    it need not be one of the cluster's. Run this on a control-plane node, and give its output to `joinder explain`:
    date -u; kubeadm certs check-expiration
repair:
- check `date -u` on {node}, and `kubeadm certs check-expiration`
- |
  if only certificates and no CA have expired, renew one control-plane node at a time; `joinder explain recovery` shows the restart:
  kubeadm certs renew all
then: clean-up
reproduce: {run: mistakes/certificates-expired}
