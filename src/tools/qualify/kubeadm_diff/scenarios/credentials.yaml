# Commands meet valid kubeconfigs, certificates and keys that kubeadm has not written itself.
- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized

- from: initialized
  config: with-endpoint
  run: [init phase kubeconfig all --config=$CONFIG, init phase bootstrap-token --config=$CONFIG, certs renew all --config=$CONFIG]
  with: &kubeconfigs
  - given: the kubeconfigs name their CA by path
    setup: move_out_of_kubeconfigs absolute certificate-authority
  - given: the kubeconfigs name their certificates and keys by path
    setup: move_out_of_kubeconfigs absolute client-certificate client-key
  - given: the kubeconfigs have relative paths
    setup: move_out_of_kubeconfigs relative certificate-authority client-certificate client-key
  - given: the kubeconfigs have other names for clusters, contexts and users
    setup: >-
      edit_kubeconfigs 's/^([ -]*(name|cluster|user|current-context): )/\1own-/'
  - given: the kubeconfigs also have another cluster, context and user
    setup: >-
      edit_kubeconfigs 's|^clusters:|&\n- {name: a, cluster: {server: "https://192.0.2.11:1"}}|; s|^contexts:|&\n- {name: a, context: {cluster: a, user: a}}|; s|^users:|&\n- {name: a, user: {token: a}}|'
  - given: the kubeconfigs have another server address, and a tls-server-name
    setup: >-
      edit_kubeconfigs 's|server: .*|server: https://127.0.0.1:6443\n    tls-server-name: kubernetes|'
  - given: the kubeconfigs skip the verification of the server
    setup: >-
      edit_kubeconfigs 's/certificate-authority-data: .*/insecure-skip-tls-verify: true/'
  - given: the kubeconfigs have a bundle of two CAs
    setup: >-
      edit_kubeconfigs "s|(authority-data: ).*|\1$(cat ${CA_FILE%/*}/{,front-proxy-}ca.crt | base64 -w0)|"
  - given: the administrator's kubeconfigs have a token
    setup: >-
      replace_credentials 'token: stand-in'
  - given: the administrator's kubeconfigs have a credential plugin
    setup: use_credential_plugin
  - given: the kubeconfigs are symbolic links to files with the mode 0640
    setup: chmod 640 $(list_kubeconfigs) && link_files $(list_kubeconfigs)
- from: initialized
  run: [certs check-expiration --output=json, token create --print-join-command]
  with: *kubeconfigs
  output: true
- from: initialized
  config: all-commands
  given: the kubelet has a rotated client certificate
  setup: create_path /var/lib/kubelet/pki/kubelet-client-current.pem
  run: [init phase kubelet-finalize all --config=$CONFIG, "upgrade node --config=$CONFIG --skip-phases=preflight,control-plane,addon"]
  with: *kubeconfigs
- from: initialized
  config: with-endpoint
  given: the CAs have no keys
  setup: rm $PKI/{,front-proxy-,etcd/}ca.key
  run: [init --config=$CONFIG --skip-phases=preflight --dry-run]
  with: *kubeconfigs

- from: initialized
  config: with-endpoint
  run: [init phase certs all --config=$CONFIG, certs renew all --config=$CONFIG]
  with: &certificates
  - given: the keys have the format PKCS 8
    setup: convert_keys pkcs8 -topk8 -nocrypt
  - given: the PEM files begin with a comment, and have Windows' line ends
    setup: sed -i '1s/^/a comment\n/; s/$/\r/' $PKI/*.{crt,key}
  - given: the cluster's CA is an intermediate one that expires in 20 days
    setup: make_ca_intermediate
  - given: apiserver.crt includes the chain of an intermediate CA
    setup: make_ca_intermediate && cat $PKI/ca.crt >>$PKI/apiserver.crt
  - given: apiserver.crt has other names and organizations, and a further usage
    setup: sign_again apiserver /O=zz/O=aa/CN=own -CA $PKI/ca.crt -CAkey $PKI/ca.key -addext subjectAltName=DNS:own.example.test,IP:198.51.100.7 -addext extendedKeyUsage=serverAuth,clientAuth
  - given: the API server's client certificates have the group system:masters, as before 1.29
    setup: >-
      for name in kubelet: etcd:etcd/; do sign_again apiserver-${name%:*}-client /O=system:masters/CN=kube-apiserver-${name%:*}-client -CA $PKI/${name#*:}ca.crt -CAkey $PKI/${name#*:}ca.key -addext extendedKeyUsage=clientAuth; done
  - given: the front proxy's CA has an RSA key
    setup: openssl genrsa -traditional -out $PKI/front-proxy-ca.key 2048 && sign_again front-proxy-ca /CN=own -addext basicConstraints=CA:true
  - given: the front proxy's CA has no key
    setup: rm $PKI/front-proxy-ca.key
  - given: the certificates and keys are symbolic links
    setup: link_files $PKI/*.{crt,key}
  - given: the certificates and keys belong to another user and group
    setup: chown -R 1000:1000 $PKI && chmod 640 $PKI/*.key
- from: initialized
  run: [certs check-expiration --output=json]
  with: *certificates
  output: true
- from: initialized
  config: with-endpoint
  then: rm /etc/kubernetes/*.conf $PKI/front-proxy-client.*
  given: the kubeconfigs and front-proxy-client.crt are missing
  run: ["init --config=$CONFIG --skip-phases=preflight,$API_PHASES"]
  with: *certificates

- from: initialized
  given: the command runs on a new node
  setup: become_node second
  config: worker
  run: [config validate --config=$CONFIG]
  save: new-node
- from: new-node
  setup: enable_kubelet
  run: [join --discovery-file=/srv/discovery.conf --skip-phases=preflight]
  with: *kubeconfigs
  idleSeconds: 10
