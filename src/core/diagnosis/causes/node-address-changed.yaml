title: The node's address has changed since kubeadm set it up
about: Manifests, certificates and etcd's member list still have the old one. DHCP and cloned machines do that.
frequency: occasional
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down, etcd-unreachable, api-refused, api-silent]
explains: [etcd-address-of-one-node, address-not-on-node, member-down, endpoint-unreachable]
ruledOutBy: [member-added, worker]
stops: api-server
signs:
- etcd: ["listen tcp {address}:<2379|2380>: bind: cannot assign requested address"]
  with: ["already initialized as member", 'server has <been already|already been> initialized … "dir-type":"member"']
  until: [published local member]
  says: etcd has run on {node} before, but the node no longer has its address {address}
- symptom: etcd-unreachable
  with: ["authentication handshake failed … x509: certificate is valid for … , not {address}"]
  says: etcd's certificate lacks the address {address}, as after a change of the node's address
- fact: lost-address
repair:
- |
  give that member's node its old address back, and make it static. etcd's certificate has it:
  openssl x509 -noout -ext subjectAltName -in /etc/kubernetes/pki/etcd/server.crt
procedure:
- |
  give that member's node its old address back, and make it static. etcd's certificate has it:
  openssl x509 -noout -ext subjectAltName -in /etc/kubernetes/pki/etcd/server.crt
- if that is impossible and the other control-plane nodes have a quorum, replace the node as `joinder explain recovery` shows. Never reset the only control-plane node
then: reset
