# Each two settings meet in some scenario. The values in one list exclude each other, and all others must be valid together.
# A value that is only valid next to another one sets both.
- config: plain
  run: [init --config=$CONFIG --dry-run --upload-certs --skip-phases=preflight]
  pairs:
  - &networks
    - set: {Cluster.networking.podSubnet: 10.32.0.0/16, Cluster.networking.serviceSubnet: 10.64.4.0/22}
    - set: {Cluster.networking.podSubnet: "fd00:32::/56,10.32.0.0/16", Cluster.networking.serviceSubnet: "fd00:64::/112,10.64.0.0/16"}
    - set: {Cluster.networking.podSubnet: 10.32.0.0/25, Cluster.controllerManager.extraArgs+: [{name: allocate-node-cidrs, value: "false"}]}
  - - set: {Cluster.etcd.local: {dataDir: /srv/etcd, imageTag: 3.5.9-0, serverCertSANs: [198.51.100.8], extraEnvs: [{name: OWN, value: etcd}]}}
    - set: {Cluster.etcd.local: {imageRepository: registry.example.test/etcd, extraArgs: [{name: listen-metrics-urls, value: "http://[::1]:3381"}, {name: name, value: own}]}}
    - set: {Cluster.etcd.external: {endpoints: ["http://192.0.2.11:2"]}}
  - &api-server
    - set: {Cluster.apiServer.extraArgs+: [{name: authorization-mode, value: "Node,Webhook"}, {name: service-account-issuer, value: zz}, {name: service-account-issuer, value: aa}]}
    - set: {Cluster.apiServer.extraArgs+: [{name: authorization-config, value: /srv/a.yaml}, {name: bind-address, value: "::"}, {name: secure-port, value: "9443"}]}
  - &components
    - set: {Cluster.controllerManager.extraArgs+: &listen [{name: bind-address, value: "::"}, {name: secure-port, value: "9999"}], Cluster.scheduler.extraArgs+: *listen}
    - set: {Cluster.controllerManager.extraArgs+: [{name: flex-volume-plugin-dir, value: /srv/flex}, {name: cluster-signing-kubelet-client-cert-file, value: /srv/a.crt}]}
  - &volumes
    - set: {Cluster.apiServer.extraVolumes: &own-volumes [{name: k8s-certs, hostPath: /srv/own, mountPath: /own}], Cluster.controllerManager.extraVolumes: *own-volumes}
  - &envs
    - set: {Cluster.apiServer.extraEnvs: &own-envs [{name: NO_PROXY, value: own}], Cluster.controllerManager.extraEnvs: *own-envs, Cluster.scheduler.extraEnvs: *own-envs}
  - &repository
    - set: {Cluster.imageRepository: "registry.example.test:5000/own"}
  - &dns
    - set: {Cluster.dns.disabled: true}
    - set: {Cluster.dns.imageTag: v1.11.1}
    - set: {Cluster.dns.imageRepository: registry.example.test/dns}
  - &proxy
    - set: {Cluster.proxy.disabled: true}
  - &names
    - set: {Cluster.clusterName: own-cluster, Cluster.networking.dnsDomain: own.test, Cluster.apiServer.certSANs: [extra.example.test, 192.0.2.10]}
  - &validity
    - set: {Cluster.certificateValidityPeriod: 1000h}
    - set: {Cluster.certificateValidityPeriod: 100000h, Cluster.caCertificateValidityPeriod: 500h}
  - &host
    - {given: systemd-resolved is active, setup: start_service systemd-resolved}
    - {given: HTTP_PROXY and NO_PROXY are set, setup: "export HTTP_PROXY=http://127.0.0.1:3128 NO_PROXY=192.0.2.0/24"}
  - - set: {Cluster.controlPlaneEndpoint: api.example.test}
    - set: {Cluster.controlPlaneEndpoint: "[2001:db8::1]:8443"}
  - - set: {Init.localAPIEndpoint.advertiseAddress: "2001:db8::10"}
    - {set: {Init.localAPIEndpoint.advertiseAddress: 192.0.2.11}, given: the node has no default route, setup: default_route}
  - - set: {Init.localAPIEndpoint.bindPort: 443}
  - - set: {Cluster.certificatesDir: /srv/pki/}
    - {given: the cluster's CA exists, setup: kubeadm init phase certs ca --config=$CONFIG || true}
  - - set: {Cluster.kubernetesVersion: $PREVIOUS}
  - - set: {Init.nodeRegistration.name: own.example.test}
    - args: --node-name=own
    - {given: the host name has changed; the host name has capital letters, setup: hostname UPPER}
  - - set: {Init.nodeRegistration.kubeletExtraArgs: [{name: hostname-override, value: other}, {name: node-ip, value: "192.0.2.11,2001:db8::11"}]}
  - - set: {Init.nodeRegistration.taints: []}
    - set: {Init.nodeRegistration.taints: &taints [{key: own, value: a, effect: NoExecute}]}
  - - {set: {Init.nodeRegistration.criSocket: /run/containerd/containerd.sock}, given: the node also has a socket of CRI-O, setup: add_second_runtime}
  - - set: {Init.patches.directory: /srv/patches}
  - - args: --skip-phases=addon/kube-proxy,mark-control-plane
    - args: --skip-phases=addon/coredns --skip-token-print --skip-certificate-key-print
  - - set: {Init.timeouts.controlPlaneComponentHealthCheck: 7m}
  - - set: {Kubelet: {resolvConf: /srv/resolv.conf, cgroupDriver: cgroupfs, maxPods: 55, clusterDNS: [10.96.0.99]}}
    - set: {Kubelet: {containerRuntimeEndpoint: "unix:///srv/own.sock", healthzBindAddress: "::1", rotateCertificates: false}}
  - - set: {KubeProxy: {mode: ipvs, bindAddress: 0.0.0.0}}
    - set: {KubeProxy: {clusterCIDR: 10.48.0.0/16}}

- config: plain
  run: [config migrate --old-config=$CONFIG]
  output: true
  with:
  - set: {Cluster.networking.podSubnet: 10.0.0.0/7, Cluster.controllerManager.extraArgs: [{name: node-cidr-mask-size-ipv4, value: "23"}]}
  - set: {Cluster.networking.podSubnet: 10.0.0.0/7}
  - set: {Cluster.networking.podSubnet: "10.32.0.0/25,fd00:32::/112", Cluster.controllerManager.extraArgs: [{name: node-cidr-mask-size-ipv4, value: "26"}, {name: node-cidr-mask-size-ipv6, value: "120"}]}
  - set: {Cluster.networking.podSubnet: "fd00:32::/112", Cluster.controllerManager.extraArgs: [{name: node-cidr-mask-size, value: "120"}]}
  - set: {Cluster.networking.serviceSubnet: "fd00:64::/64"}
  - set: {Init.localAPIEndpoint.advertiseAddress: "fe80::1"}
  - set: {Init.localAPIEndpoint.advertiseAddress: 169.254.0.1}
  - set: {Init.bootstrapTokens: [{token: $TOKEN, expires: "2000-01-01T00:00:00Z", ttl: 1h}]}
  - set: {Init.nodeRegistration.ignorePreflightErrors: [all, Swap]}
  - set: {Cluster.etcd.external: {endpoints: ["unix:///srv/etcd.sock"]}}
  - set: {Join: {discovery: {file: {kubeConfigPath: /etc/hosts}}, controlPlane: {}}}

- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  config: all-commands
  given: kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: store_config
  run: [upgrade apply --config=$CONFIG --dry-run]
  pairs:
  - *networks
  - *api-server
  - *components
  - *volumes
  - *envs
  - *repository
  - *dns
  - *proxy
  - *names
  - *host
  - - set: {Upgrade.apply.patches.directory: /srv/patches}
  - - set: {Upgrade.apply.etcdUpgrade: false}
  - - set: {Upgrade.apply.skipPhases: [addon/coredns, upload-config/kubelet]}
    - args: --skip-phases=addon/kube-proxy
  - - set: {Upgrade.timeouts.controlPlaneComponentHealthCheck: 7m}
- from: initialized
  config: all-commands
  given: the command runs on a new node, and kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: store_config && become_node second && enable_kubelet
  run: ["join --config=$CONFIG --ignore-preflight-errors=all --skip-phases=etcd-join,wait-control-plane"]
  idleSeconds: 10
  pairs:
  - *api-server
  - *components
  - *envs
  - *names
  - *validity
  - *host
  - - set: {Cluster.certificatesDir: /srv/pki}
  - - set: {Join.controlPlane: null}
    - set: {Join.controlPlane.localAPIEndpoint.advertiseAddress: 192.0.2.10}
  - - set: {Join.discovery: {file: {kubeConfigPath: /srv/discovery.conf}, tlsBootstrapToken: $TOKEN}}
  - - set: {Join.nodeRegistration.name: other.example.test}
    - args: --node-name=own
  - - set: {Join.nodeRegistration.taints: []}
    - set: {Join.nodeRegistration.taints: *taints}
  - - set: {Join.nodeRegistration.criSocket: /run/containerd/containerd.sock}
  - - set: {Join.patches.directory: /srv/patches}
  - - args: --dry-run
