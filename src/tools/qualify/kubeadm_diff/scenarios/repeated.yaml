# Lists have the same entry twice, or an entry that kubeadm adds itself.
- config: plain
  run: [init --config=$CONFIG --dry-run --skip-phases=preflight]
  with:
  - set: &names
      Cluster.apiServer.certSANs: [a.example.test, a.example.test, A.example.test, 198.51.100.7, 198.51.100.7, kubernetes, first, 192.0.2.10]
      Cluster.etcd.local: {serverCertSANs: &etcd-names [localhost, 127.0.0.1, b.example.test, b.example.test], peerCertSANs: *etcd-names}
  - set: {Cluster.controlPlaneEndpoint: first}
  - set: {Cluster.controlPlaneEndpoint: 192.0.2.10}
  - set: &arguments
      Cluster.apiServer.extraArgs: &twice [{name: own, value: a}, {name: own, value: a}, {name: bind-address, value: 0.0.0.0}, {name: bind-address, value: 192.0.2.10}]
      Cluster.controllerManager.extraArgs: *twice
      Cluster.scheduler.extraArgs: *twice
      Cluster.etcd.local.extraArgs: [{name: snapshot-count, value: "10000"}, {name: snapshot-count, value: "10000"}]
  - set: {Cluster.apiServer.extraArgs: [{name: authorization-mode, value: "Node,Node,RBAC"}, {name: enable-admission-plugins, value: "NodeRestriction,NodeRestriction"}]}
  - set: {Init.nodeRegistration.kubeletExtraArgs: &kubelet-arguments [{name: node-labels, value: a=1}, {name: node-labels, value: a=1}, {name: hostname-override, value: a}, {name: hostname-override, value: b}]}
  - set:
      Cluster.apiServer.extraEnvs: &envs [{name: OWN, value: a}, {name: OWN, value: b}, {name: http_proxy, value: c}]
      Cluster.etcd.local.extraEnvs: *envs
    given: the proxy is set in both spellings
    setup: export HTTP_PROXY=http://127.0.0.1:3128 http_proxy=http://127.0.0.1:3128
  - set: {Cluster.apiServer.extraVolumes: [{name: a, hostPath: /srv/a, mountPath: /a}, {name: a, hostPath: /srv/b, mountPath: /b}, {name: c, hostPath: /srv/a, mountPath: /etc/ssl/certs}]}
  - set: {Init.nodeRegistration.taints: &taints [{key: example.test/own, effect: NoSchedule}, {key: example.test/own, effect: NoSchedule}, {key: example.test/own, value: a, effect: NoExecute}]}
  - set: {Init.bootstrapTokens: [{token: $TOKEN, usages: [signing, signing, authentication], groups: ["system:bootstrappers:a", "system:bootstrappers:a"]}]}
  - set: {Init.bootstrapTokens: [{token: $TOKEN}, {token: $TOKEN}]}
  - set: {Cluster.etcd.external: {endpoints: ["http://192.0.2.11:2", "http://192.0.2.11:2"]}}
  - set: {Cluster.networking.podSubnet: "10.32.0.0/16,10.32.0.0/16"}
  - set: {Kubelet.clusterDNS: [10.96.0.10, 10.96.0.10]}
  - args: --skip-phases=addon,addon,addon/coredns --ignore-preflight-errors=Swap,swap,Swap
- config: plain
  run: [certs generate-csr --config=$CONFIG --cert-dir=/srv/pki --kubeconfig-dir=/srv]
  with: [set: *names]
- config: plain
  run: [config migrate --old-config=$CONFIG]
  with: [set: *names, set: *arguments]
  output: true

- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  run:
  - kubeconfig user --client-name=own --org=a --org=b,a
  - token create --groups=system:bootstrappers:a,system:bootstrappers:a --usages=signing,signing,authentication
  - token delete abcdef abcdef
  output: true
- from: initialized
  config: with-endpoint
  run: [init phase mark-control-plane --config=$CONFIG]
  with: [set: {Init.nodeRegistration.taints: *taints}]
- from: initialized
  config: with-endpoint
  run: [certs renew all --config=$CONFIG, init phase certs all --config=$CONFIG]
  with:
  - given: the API server's certificates have each name and organization twice
    setup: >-
      sign_again apiserver /O=a/O=a/CN=own -CA $PKI/ca.crt -CAkey $PKI/ca.key -addext subjectAltName=DNS:first,DNS:first,IP:192.0.2.10,IP:192.0.2.10 -addext extendedKeyUsage=serverAuth &&
      sign_again apiserver-kubelet-client /O=system:masters/O=system:masters/CN=own -CA $PKI/ca.crt -CAkey $PKI/ca.key -addext extendedKeyUsage=clientAuth
  - given: ca.crt has the same certificate twice
    setup: cat $PKI/ca.crt $PKI/ca.crt >twice && mv twice $PKI/ca.crt
- from: initialized
  config: upgrade
  run: ["upgrade apply --config=$CONFIG --skip-phases=preflight,control-plane,addon,bootstrap-token"]
  with:
  - given: kubeadm-flags.env has flags twice
    setup: echo 'KUBELET_KUBEADM_ARGS="--v=2 --v=2 --node-labels=a=1 --node-labels=b=2 --pod-infra-container-image=a --pod-infra-container-image=b"' >/var/lib/kubelet/kubeadm-flags.env
- from: initialized
  config: all-commands
  given: kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: store_config
  run: [upgrade apply --config=$CONFIG --dry-run]
  with: [set: *names, set: *arguments]
- from: initialized
  config: all-commands
  given: the command runs on a new node, and kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: store_config && become_node second
  run: [join --config=$CONFIG --dry-run --skip-phases=preflight]
  with:
  - set: *names
  - set: {Join.nodeRegistration.kubeletExtraArgs: *kubelet-arguments, Join.nodeRegistration.taints: *taints}
  - set: {Join.discovery.bootstrapToken.caCertHashes: [$CA_HASH, $CA_HASH]}
