title: A private key does not belong to its certificate
about: A renewal was interrupted between the two files, or only one was copied.
frequency: rare
endsIn: [member-not-started, api-server-not-ready, upgraded-pod-down, etcd-unreachable, api-refused, api-silent]
ruledOutBy: [member-added, worker]
stops: api-server
signs:
- with: ["<Error:|command failed|discovery failed> … tls: private key does not match public key"]
  until: [published local member, Serving securely]
repair:
- >-
  follow "Renew the certificates" in `joinder explain recovery` on {node}
then: join
