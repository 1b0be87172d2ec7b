title: The node has a different etcd CA from the cluster
about: All control-plane nodes need the same `pki/etcd/ca.crt` and `ca.key`.
frequency: rare
endsIn: [etcd-unreachable, member-not-started, peers-unreachable]
explains: [member-down]
ruledOutBy: [member-added]
signs:
- fact: etcd-ca-differs
- etcd: ["rejected connection … x509: certificate signed by unknown authority"]
  needsFailure: true
  says: &untrusted etcd has got a certificate from a different CA than its own
- etcd: ["failed to get cluster response … x509: certificate signed by unknown authority"]
  says: *untrusted
repair:
- use `--certificate-key`, or copy `pki/etcd/ca.crt` and `ca.key` from a working control-plane node after the reset
then: clean-up
reproduce: {run: mistakes/etcd-ca-differs}
