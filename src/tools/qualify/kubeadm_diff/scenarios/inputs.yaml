# The inputs that the other files combine with kubeadm's commands. No file says what kubeadm should make of them.
descriptions:
  states:
    authorities: the node has only the three CAs
    initialized: the node has run `kubeadm init`
    unusual: the node has run `kubeadm init` with its own name, ports, directories and patches
    hardened: the cluster has no add-ons, and refuses anonymous requests
    outdated: the cluster has the previous minor version
    restricted: the cluster has the previous minor version
    new-node: the node is new, and another one has run `kubeadm init`
    prepared: the node has the certificates and manifests of a second control-plane node
    worker: the node has joined as a worker
    second-member: the node has joined as the second member of etcd
  # The others have only what their command needs.
  configs:
    with-endpoint: the cluster has a `controlPlaneEndpoint`
    unusual: nearly nothing in kubeadm.yaml has its default
    hardened: kubeadm.yaml disables add-ons and anonymous requests
    v1beta3: kubeadm.yaml has the API version v1beta3
    worker: kubeadm.yaml is for a worker
    control-plane: kubeadm.yaml is for a control-plane node
    impatient: kubeadm.yaml has a short timeout for API calls
    all-commands: kubeadm.yaml has the documents of init, a control-plane join and upgrade

# Configurations choose ECDSA, because RSA keys would take nine tenths of the time.
configs:
  plain:
    InitConfiguration: {bootstrapTokens: [{token: $TOKEN}], certificateKey: $KEY}
    ClusterConfiguration: {kubernetesVersion: $VERSION, encryptionAlgorithm: ECDSA-P256}
  with-endpoint: &with-endpoint
    InitConfiguration: {bootstrapTokens: [{token: $TOKEN}], certificateKey: $KEY, nodeRegistration: {imagePullPolicy: Never}}
    ClusterConfiguration: {kubernetesVersion: $VERSION, encryptionAlgorithm: ECDSA-P256, controlPlaneEndpoint: api.example.test}
  unusual:
    InitConfiguration:
      bootstrapTokens: [{token: $TOKEN, ttl: 5h, description: own}]
      certificateKey: $KEY
      localAPIEndpoint: {advertiseAddress: 192.0.2.10, bindPort: 7443}
      nodeRegistration:
        name: own.example.test
        criSocket: unix:///run/containerd/containerd.sock
        imagePullPolicy: Never
        taints: [{key: dedicated, value: control, effect: NoExecute}]
        kubeletExtraArgs: [{name: node-ip, value: 192.0.2.10}, {name: node-labels, value: "b=2,a=1"}]
      patches: {directory: /srv/patches}
    ClusterConfiguration:
      kubernetesVersion: $VERSION
      encryptionAlgorithm: ECDSA-P256
      clusterName: own-cluster
      controlPlaneEndpoint: api.example.test:7443
      certificatesDir: /srv/pki
      certificateValidityPeriod: 1000h
      caCertificateValidityPeriod: 5000h
      imageRepository: registry.example.test/own
      networking: {dnsDomain: own.test, podSubnet: "10.32.0.0/16,fd00:32::/56", serviceSubnet: "10.64.4.0/22,fd00:64::/112"}
      apiServer:
        certSANs: [extra.example.test, 198.51.100.7]
        extraArgs: [{name: profiling, value: "false"}, {name: api-audiences, value: zz}, {name: api-audiences, value: aa}]
        extraEnvs: [{name: OWN, value: api}]
        extraVolumes: [{name: own, hostPath: /srv/own, mountPath: /own, readOnly: true, pathType: DirectoryOrCreate}]
      controllerManager: {extraArgs: [{name: secure-port, value: "11257"}], extraEnvs: [{name: OWN, value: manager}]}
      scheduler: {extraArgs: [{name: secure-port, value: "11259"}, {name: bind-address, value: 192.0.2.10}]}
      etcd:
        local:
          dataDir: /srv/etcd
          extraArgs: [{name: quota-backend-bytes, value: "123456789"}, {name: listen-metrics-urls, value: "http://127.0.0.1:3381"}]
          extraEnvs: [{name: OWN, value: etcd}]
          serverCertSANs: [server.example.test]
          peerCertSANs: [peer.example.test]
      dns: {imageRepository: registry.example.test/dns}
    KubeletConfiguration: {healthzPort: 11248, cgroupDriver: cgroupfs, serverTLSBootstrap: true, evictionHard: {memory.available: 123Mi}}
    KubeProxyConfiguration: {mode: nftables, conntrack: {maxPerCore: 0}}
  hardened:
    InitConfiguration: {bootstrapTokens: [{token: $TOKEN}], certificateKey: $KEY, nodeRegistration: {imagePullPolicy: Never}}
    ClusterConfiguration:
      kubernetesVersion: $VERSION
      encryptionAlgorithm: ECDSA-P256
      apiServer: {extraArgs: [{name: anonymous-auth, value: "false"}, {name: bind-address, value: 192.0.2.10}]}
      dns: {disabled: true}
      proxy: {disabled: true}
  v1beta3:
    InitConfiguration:
      apiVersion: kubeadm.k8s.io/v1beta3
      localAPIEndpoint: {bindPort: 7443}
      nodeRegistration: {name: own, kubeletExtraArgs: {v: "3", node-ip: 192.0.2.11}, taints: [], imagePullPolicy: Never}
      patches: {directory: /srv/patches}
      skipPhases: [addon/kube-proxy]
    ClusterConfiguration:
      apiVersion: kubeadm.k8s.io/v1beta3
      kubernetesVersion: $VERSION
      apiServer: {timeoutForControlPlane: 7m, certSANs: [extra.example.test], extraArgs: {profiling: "false", v: "3"}}
      controllerManager: {extraArgs: {v: "4"}, extraVolumes: [{name: own, hostPath: /srv/own, mountPath: /own}]}
      scheduler: {extraArgs: {v: "5"}}
      etcd: {local: {dataDir: /srv/etcd, extraArgs: {log-level: warn}}}
      dns: {imageTag: v1.11.1}
    JoinConfiguration:
      apiVersion: kubeadm.k8s.io/v1beta3
      discovery: {timeout: 9m, file: {kubeConfigPath: /etc/hosts}}
      controlPlane: {localAPIEndpoint: {bindPort: 7443}}
  worker:
    JoinConfiguration:
      discovery: &discovery {bootstrapToken: {token: $TOKEN, apiServerEndpoint: $ENDPOINT, caCertHashes: [$CA_HASH]}}
  control-plane: &control-plane
    JoinConfiguration:
      discovery: *discovery
      nodeRegistration: {imagePullPolicy: Never}
      controlPlane: {certificateKey: $KEY, localAPIEndpoint: {advertiseAddress: 192.0.2.11}}
  upgrade: &upgrade
    UpgradeConfiguration:
      apply: {kubernetesVersion: $VERSION, forceUpgrade: true, imagePullPolicy: Never, ignorePreflightErrors: [all]}
      node: {imagePullPolicy: Never, ignorePreflightErrors: [all]}
      plan: {kubernetesVersion: $VERSION, ignorePreflightErrors: [all]}
      diff: {kubernetesVersion: $VERSION}
  reset:
    ResetConfiguration: {force: true}
  all-commands:
    <<: [*with-endpoint, *control-plane, *upgrade]
  # kubeadm gives up before it counts as waiting, so that its error is compared. With less time, a busy machine would fail good calls.
  impatient:
    InitConfiguration: {bootstrapTokens: [{token: $TOKEN}], certificateKey: $KEY, timeouts: {kubernetesAPICall: 5s}}
    ClusterConfiguration: {kubernetesVersion: $VERSION}

# Values for the flags that `--help` lists. A flag that takes no value needs no entry.
flags:
  # These do not hide each other's effect, so a phase gets all of them at once.
  combinable:
    apiserver-advertise-address: 192.0.2.11
    apiserver-bind-port: "7443"
    apiserver-cert-extra-sans: extra.example.test,198.51.100.7
    certificate-key: $KEY
    component-configs: KubeletConfiguration,KubeProxyConfiguration
    context-lines: "1"
    control-plane-endpoint: api.example.test:8443
    cri-socket: unix:///run/containerd/containerd.sock
    description: own
    groups: system:bootstrappers:zz,system:bootstrappers:aa
    ignore-preflight-errors: all
    image-repository: registry.example.test/own
    kubeconfig: /etc/kubernetes/super-admin.conf
    kubeconfig-dir: /srv/kubeconfigs
    kubernetes-version: $PREVIOUS
    new-config: /srv/new.yaml
    node-name: own.example.test
    org: zz,aa
    patches: /srv/patches
    pod-network-cidr: 10.32.0.0/16
    service-cidr: 10.64.4.0/22
    service-dns-domain: own.test
    tls-bootstrap-token: $TOKEN
    token: $TOKEN
    token-ttl: 5h
    ttl: 5h
    usages: authentication
    validity-period: 50h
  separate:
    cert-dir: /srv/pki
    feature-gates: NoSuchGate=true
    output: json
    skip-phases: preflight

variations:
  dry-run:
  - args: --dry-run

  # `flag` must have the same effect as `set`.
  init-flags:
  - {set: {Init.localAPIEndpoint.advertiseAddress: 192.0.2.11}, flag: apiserver-advertise-address, arrives: [192.0.2.11]}
  - {set: {Init.localAPIEndpoint.bindPort: 7443}, flag: apiserver-bind-port, arrives: ["7443"]}
  - {set: {Init.nodeRegistration.name: own.example.test}, flag: node-name, arrives: [own.example.test]}
  - {set: {Init.nodeRegistration.criSocket: "unix:///run/containerd/containerd.sock"}, flag: cri-socket, arrives: ["///run/containerd"]}
  - {set: {Init.patches.directory: /srv/patches}, flag: patches, arrives: [123m]}
  - {set: {Cluster.apiServer.certSANs: [extra.example.test, 198.51.100.7]}, flag: apiserver-cert-extra-sans}
  - {set: {Cluster.controlPlaneEndpoint: "api.example.test:8443"}, flag: control-plane-endpoint, arrives: ["api.example.test:8443"]}
  - {set: {Cluster.imageRepository: registry.example.test/own}, flag: image-repository, arrives: [registry.example.test/own]}
  - {set: {Cluster.networking.podSubnet: 10.32.0.0/16}, flag: pod-network-cidr, arrives: [10.32.0.0/16]}
  - {set: {Cluster.networking.serviceSubnet: 10.64.4.0/22}, flag: service-cidr, arrives: [10.64.4.0/22]}
  - {set: {Cluster.networking.dnsDomain: own.test}, flag: service-dns-domain, arrives: [own.test]}

  init-fields:
  - {set: {Cluster.apiServer.extraArgs: &repeated [{name: own, value: zz-1}, {name: own, value: aa-2}, {name: own, value: "m=m,3"}]}, arrives: &ordered [zz-1, aa-2, "m=m,3"]}
  - {set: {Cluster.controllerManager.extraArgs: *repeated}, arrives: *ordered}
  - {set: {Cluster.scheduler.extraArgs: *repeated}, arrives: *ordered}
  - {set: {Cluster.etcd.local.extraArgs: *repeated}, arrives: *ordered}
  - {set: {Init.nodeRegistration.kubeletExtraArgs: *repeated}, arrives: *ordered}
  - set: {Init.nodeRegistration.kubeletExtraArgs: [{name: hostname-override, value: other}, {name: root-dir, value: /srv/kubelet}]}
  - {set: {Cluster.apiServer.extraArgs: [{name: authorization-mode, value: "Webhook,RBAC"}]}, arrives: ["Webhook,RBAC"]}
  - set: {Cluster.apiServer.extraArgs: [{name: authorization-config, value: /srv/a.yaml}, {name: anonymous-auth, value: "false"}]}
  - set: {Cluster.apiServer.extraArgs: [{name: secure-port, value: "9443"}, {name: advertise-address, value: 192.0.2.11}, {name: enable-admission-plugins, value: ""}]}
  - set: {Cluster.controllerManager.extraArgs: &listen [{name: bind-address, value: 0.0.0.0}, {name: secure-port, value: "9999"}], Cluster.scheduler.extraArgs: *listen}
  - set: {Cluster.etcd.local.extraArgs: [{name: advertise-client-urls, value: "https://192.0.2.11:3379"}, {name: listen-metrics-urls, value: "https://[::1]:3381,http://127.0.0.1:1"}, {name: name, value: own}]}
  - set: {Cluster.apiServer.extraEnvs: &envs [{name: ZZ, value: own-value}, {name: HTTP_PROXY, value: own}, {name: AA, valueFrom: {fieldRef: {fieldPath: status.podIP}}}], Cluster.scheduler.extraEnvs: *envs}
    given: HTTP_PROXY is set
    setup: export HTTP_PROXY=http://127.0.0.1:3128
    arrives: [own-value]
  - set: {Cluster.controllerManager.extraVolumes: &volumes [{name: own, hostPath: /srv/own, mountPath: /own, pathType: File}, {name: ca-certs, hostPath: /srv/ca, mountPath: /ca, readOnly: true}], Cluster.scheduler.extraVolumes: *volumes}
    arrives: [/srv/own]
  - {set: {Cluster.apiServer.certSANs: ["*.example.test", "2001:db8::7", first]}, arrives: ["*.example.test"]}
  - {set: {Cluster.etcd.local: {serverCertSANs: [198.51.100.8], peerCertSANs: [198.51.100.9]}}, arrives: [198.51.100.9]}
  - {set: {Cluster.etcd.local: {dataDir: /srv/etcd, imageRepository: registry.example.test/etcd, imageTag: 3.5.9-7}}, arrives: [3.5.9-7]}
  - set: {Cluster.etcd.external: {endpoints: ["https://192.0.2.11:2", "https://192.0.2.10:1"], caFile: /srv/a/ca.crt, certFile: /srv/a/b/c.crt, keyFile: /srv/ab/c.key}}
    given: the files of the external etcd exist
    setup: mkdir -p a/b ab && echo ca >a/ca.crt && echo cert >a/b/c.crt && echo key >ab/c.key
    arrives: ["192.0.2.11:2", "192.0.2.10:1"]
  - set: {Cluster.etcd.external: {endpoints: ["http://192.0.2.11:2"], httpEndpoints: ["http://192.0.2.11:3"]}}
  - {set: {Cluster.dns: {imageRepository: registry.example.test/dns, imageTag: v1.11.1}}, arrives: [v1.11.1]}
  - set: {Cluster.dns.disabled: true}
  - set: {Cluster.proxy.disabled: true}
  - {set: {Cluster.clusterName: own-cluster}, arrives: [own-cluster]}
  - {set: {Cluster.certificatesDir: /srv/pki}, arrives: [/srv/pki]}
  - set: {Cluster.certificateValidityPeriod: 1000h}
  - set: {Cluster.caCertificateValidityPeriod: 500h}
  - set: {Cluster.kubernetesVersion: $PREVIOUS}
  - set: {Cluster.kubernetesVersion: $PREVIOUS-rc.1.5+abc}
  - set: {Cluster.controlPlaneEndpoint: 192.0.2.11, Init.localAPIEndpoint.bindPort: 443}
  - set: {Init.localAPIEndpoint.advertiseAddress: "2001:db8::10", Cluster.controlPlaneEndpoint: "[2001:db8::1]:8443", Cluster.networking: {podSubnet: "fd00:32::/56", serviceSubnet: "fd00:64::/112"}}
  - set: {Init.localAPIEndpoint.advertiseAddress: "2001:db8::10", Cluster.networking: {podSubnet: "fd00:32::/56,10.32.0.0/16", serviceSubnet: "fd00:64::/112,10.64.0.0/16"}}
  - set: {Init.bootstrapTokens: [{token: $TOKEN, ttl: 0s, usages: [authentication]}, {token: second.0123456789abcdef, ttl: 3h, description: own-text, groups: ["system:bootstrappers:own"]}]}
  - set: {Init.bootstrapTokens: null, Init.certificateKey: null, Cluster.controlPlaneEndpoint: api.example.test}
  - set: {Init.nodeRegistration.taints: []}
  - {set: {Kubelet.clusterDNS: [10.96.0.99, 10.96.0.11]}, arrives: [10.96.0.99, 10.96.0.11]}
  - set: {Kubelet: {resolvConf: "", rotateCertificates: false, staticPodPath: /srv/pods, clusterDomain: own.test, healthzBindAddress: "::1", authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow}, featureGates: {Own: true}}}
    given: systemd-resolved is active
    setup: export ACTIVE_SERVICES=systemd-resolved
  - set: {Kubelet: {healthzPort: 0, containerRuntimeEndpoint: "unix:///srv/own.sock"}}
  - {set: {KubeProxy: {mode: ipvs, bindAddress: 192.0.2.11, clusterCIDR: 10.48.0.0/16, clientConnection: {kubeconfig: /own}}}, arrives: [10.48.0.0/16]}

  init-modes:
  - set: {Init.dryRun: true, Init.skipPhases: [preflight, addon/coredns, etcd]}
  - {set: {Init.skipPhases: [etcd]}, args: "--dry-run --skip-phases=preflight,addon"}
  - {args: --dry-run --skip-phases=preflight --node-name=own}
  - {args: --dry-run --skip-phases=preflight --service-cidr=10.64.0.0/16}
  - {args: --dry-run --skip-phases=no-such-phase}
  - {args: --dry-run, set: {Init.nodeRegistration.ignorePreflightErrors: [SystemVerification, numcpu, Swap, Mem]}}

  key-types:
  - set: {Cluster.encryptionAlgorithm: null}
  - set: {Cluster.encryptionAlgorithm: RSA-3072}
  - set: {Cluster.encryptionAlgorithm: ECDSA-P384}

  doubtful-fields:
  - set: {Init.localAPIEndpoint.bindPort: 65535}
  - set: {Init.localAPIEndpoint.bindPort: 65536}
  - set: {Init.localAPIEndpoint.advertiseAddress: 127.0.0.1}
  - set: {Init.localAPIEndpoint.advertiseAddress: 0.0.0.0}
  - set: {Init.localAPIEndpoint.advertiseAddress: first}
  - set: {Init.nodeRegistration.name: Not_A_Name}
  - set: {Init.nodeRegistration.criSocket: /srv/own.sock}
  - set: {Init.nodeRegistration.criSocket: "tcp://127.0.0.1:1"}
  - set: {Init.nodeRegistration.imagePullPolicy: Sometimes}
  - set: {Init.certificateKey: abcd}
  - set: {Init.bootstrapTokens: [{token: short}]}
  - set: {Init.bootstrapTokens: [{ttl: 1h}, null]}
  - set: {Init.bootstrapTokens: [{token: $TOKEN, groups: ["system:masters"]}]}
  - set: {Init.bootstrapTokens: [{token: $TOKEN, usages: [other]}]}
  - set: {Init.timeouts: {kubeletHealthCheck: 0s, discovery: null, etcdAPICall: 7s}, Init.patches: {}}
  - set: {Init.apiVersion: kubeadm.k8s.io/v1beta2}
  - set: {Cluster.noSuchField: 1}
  - set: {Cluster.kubernetesVersion: v1.20.0}
  - set: {Cluster.kubernetesVersion: v1}
  - set: {Cluster.controlPlaneEndpoint: "https://api.example.test"}
  - set: {Cluster.controlPlaneEndpoint: "api.example.test:0"}
  - set: {Cluster.controlPlaneEndpoint: "2001:db8::1"}
  - set: {Cluster.networking.serviceSubnet: 10.64.0.0/28}
  - set: {Cluster.networking.serviceSubnet: 10.64.0.0/29}
  - set: {Cluster.networking.serviceSubnet: 10.0.0.0/11}
  - set: {Cluster.networking.serviceSubnet: "10.64.0.0/16,10.65.0.0/16"}
  - set: {Cluster.networking.podSubnet: 10.32.0.0/24}
  - set: {Cluster.networking.podSubnet: 10.32.0.0/25}
  - set: {Cluster.networking.podSubnet: 10.32.0.0/25, Cluster.controllerManager.extraArgs: [{name: node-cidr-mask-size, value: "26"}]}
  - set: {Cluster.networking.dnsDomain: not_a_domain}
  - set: {Cluster.apiServer.certSANs: [not a name]}
  - set: {Cluster.apiServer.extraArgs: [{value: nameless}]}
  - set: {Cluster.certificatesDir: relative}
  - set: {Cluster.imageRepository: "Not A Repository"}
  - set: {Cluster.encryptionAlgorithm: RSA-1024}
  - set: {Cluster.featureGates: {NoSuchGate: true}}
  - set: {Cluster.etcd: {local: {dataDir: /srv/etcd}, external: {endpoints: ["http://192.0.2.11:1"]}}}
  - set: {Cluster.etcd: {local: null, external: {}}}
  - set: {Cluster.etcd.external: {endpoints: ["https://192.0.2.11:1"], certFile: /srv/c.crt}}
  - set: {Cluster.etcd.local.dataDir: relative}
  - set: {Kubelet.apiVersion: kubelet.config.k8s.io/v9}
  - set: {Join: {}}
  - set: {Join.discovery.bootstrapToken: {token: $TOKEN, apiServerEndpoint: "first:6443"}}
  - set: {Reset.unmountFlags: [NO_SUCH_FLAG]}
  - set: {Reset: {unmountFlags: [MNT_DETACH], cleanupTmpDir: true}, Upgrade: {apply: {etcdUpgrade: false}, node: {patches: {}}}}

  spoiled-config:
  - given: kubeadm.yaml is empty
    setup: spoil empty $CONFIG
  - given: kubeadm.yaml is not YAML
    setup: spoil garbage $CONFIG
  - given: kubeadm.yaml has only apiVersion and kind
    setup: spoil bare $CONFIG
  - given: kubeadm.yaml holds a Service
    setup: spoil wrong-kind $CONFIG

  spoiled-patches:
  - given: the directory of the patches is missing
    setup: spoil missing patches
  - given: a JSON patch is empty
    setup: spoil empty patches/kube-scheduler+json.json
  - given: a patch is not YAML
    setup: spoil garbage patches/kube-apiserver1.yaml
  - given: a patch sets spec to null
    setup: "echo 'spec: null' >patches/kube-apiserver1.yaml"
  - given: a JSON patch has null as an operation
    setup: echo '[null]' >patches/kube-scheduler+json.json
  - given: the name of a patch has an unknown type
    setup: touch patches/kube-apiserver+other.yaml

  hosts:
  - given: the node has no default route
    setup: default_route
  - given: the default route leads to the loopback device
    setup: default_route dev lo
  - given: systemd-resolved is active; firewalld is active
    setup: export ACTIVE_SERVICES='systemd-resolved firewalld'
  - given: HTTPS_PROXY and no_proxy are set
    setup: export HTTPS_PROXY=http://127.0.0.1:3128 no_proxy=192.0.2.0/24,.example.test
  - given: the host name has changed; the host name has capital letters
    setup: hostname UPPER.Example.Test
  - given: the node also has a socket of CRI-O
    setup: add_second_runtime
  - given: /etc/kubernetes is a symbolic link
    setup: link_directory /etc/kubernetes
  - given: the umask is 0
    setup: umask 0

  unfit-hosts:
  - given: the user is not root
    setup: run_as_nobody
  - given: the kubelet is one minor version newer
    setup: export KUBELET_VERSION=v1.$((MINOR + 1)).0
  - given: the kubelet is three minor versions older
    setup: export KUBELET_VERSION=v1.$((MINOR - 3)).0
  - given: the kubelet is four minor versions older
    setup: export KUBELET_VERSION=v1.$((MINOR - 4)).0
  - given: port 10250 is in use
    setup: occupy_ports 10250
  - given: IP forwarding is off
    setup: undo sysctl net.ipv4.ip_forward=1; sysctl net.ipv4.ip_forward=0
  - given: the node has the files of an earlier cluster
    setup: mkdir -p /var/lib/etcd/member /etc/kubernetes/pki && touch /etc/kubernetes/{{,bootstrap-}kubelet.conf,pki/ca.crt,manifests/{etcd,kube-{apiserver,scheduler,controller-manager}}.yaml}

  mounts:
  - given: a pod's volume is mounted
    setup: mount_volume
  - given: a pod's volume is mounted and busy
    setup: mount_volume && exec 7</var/lib/kubelet/pods/a/volume/file
  - given: /var/lib/kubelet is a shared mount, and has a pod's volume
    setup: mount_at /var/lib --make-shared && mount_at /var/lib/kubelet --make-shared && mount_volume
  - given: /var/lib/kubelet is a symbolic link, and has a pod's volume
    setup: link_directory /var/lib/kubelet && mount_volume
  - given: /var/lib/etcd is a mount point
    setup: mount_at /var/lib/etcd
  - given: /etc/kubernetes/pki is a symbolic link
    setup: link_directory /etc/kubernetes/pki

  authorities:
  - given: no CA has its key
    setup: rm /etc/kubernetes/pki/{,front-proxy-,etcd/}ca.key
  - given: etcd's CA has no key
    setup: rm /etc/kubernetes/pki/etcd/ca.key
  - given: ca.key and super-admin.conf are missing
    setup: rm /etc/kubernetes/{pki/ca.key,super-admin.conf}
  - given: ca.crt is a bundle of two CAs
    setup: cat /etc/kubernetes/pki/front-proxy-ca.crt >>/etc/kubernetes/pki/ca.crt
  - given: ca.crt is a bundle, and the kubeconfigs and the API server's certificates are missing
    setup: cd /etc/kubernetes && rm *.conf pki/api* && cat pki/front-proxy-ca.crt >>pki/ca.crt
  - given: the cluster's CA was replaced
    setup: cd /etc/kubernetes/pki && cp etcd/ca.* .
  - given: apiserver.crt is a client certificate
    setup: cd /etc/kubernetes/pki && cp apiserver-kubelet-client.crt apiserver.crt && cp apiserver-kubelet-client.key apiserver.key
  - given: apiserver.crt has expired
    setup: cd /etc/kubernetes/pki && openssl x509 -in apiserver.crt -CA ca.crt -CAkey ca.key -days 0 -out expired && mv expired apiserver.crt && sleep 1

  spoiled-credentials:
  - given: ca.crt is missing
    setup: spoil missing /etc/kubernetes/pki/ca.crt
  - given: ca.key is an empty PEM block
    setup: spoil bare /etc/kubernetes/pki/ca.key
  - given: apiserver.crt is empty
    setup: spoil empty /etc/kubernetes/pki/apiserver.crt
  - given: etcd/ca.crt is a directory
    setup: spoil directory /etc/kubernetes/pki/etcd/ca.crt
  - given: super-admin.conf is missing
    setup: spoil missing /etc/kubernetes/super-admin.conf

  spoiled-kubeconfigs:
  - given: all kubeconfigs are empty
    setup: for file in $(find /etc/kubernetes /srv -name '*.conf'); do spoil empty $file; done
  - given: no kubeconfig has clusters
    setup: remove_key clusters $(find /etc/kubernetes /srv -name '*.conf')
  - given: no kubeconfig has contexts
    setup: remove_key contexts $(find /etc/kubernetes /srv -name '*.conf')
  - given: no kubeconfig but admin.conf has users
    setup: remove_key users $(find /etc/kubernetes /srv -name '*.conf' ! -name admin.conf)

  spoiled-node:
  - given: kubeadm-flags.env is missing
    setup: spoil missing /var/lib/kubelet/kubeadm-flags.env
  - given: kubeadm-flags.env is empty
    setup: spoil empty /var/lib/kubelet/kubeadm-flags.env
  - given: the kubelet's config.yaml is missing
    setup: spoil missing /var/lib/kubelet/config.yaml
  - given: instance-config.yaml is missing
    setup: spoil missing /var/lib/kubelet/instance-config.yaml
  - given: instance-config.yaml has only apiVersion and kind
    setup: spoil bare /var/lib/kubelet/instance-config.yaml
  - given: kubelet.conf has no clusters, contexts or users
    setup: spoil bare /etc/kubernetes/kubelet.conf
  - given: etcd.yaml has only apiVersion and kind
    setup: spoil bare /etc/kubernetes/manifests/etcd.yaml
  - given: etcd.yaml is missing
    setup: spoil missing /etc/kubernetes/manifests/etcd.yaml
  - given: kube-apiserver.yaml holds a Service
    setup: spoil wrong-kind /etc/kubernetes/manifests/kube-apiserver.yaml

  spoiled-objects:
  - given: the API server's mirror pod is missing
    setup: delete_object $SYSTEM/pods/kube-apiserver-first
  - given: etcd's mirror pod is missing
    setup: delete_object $SYSTEM/pods/etcd-first
  - given: all manifests and mirror pods are missing
    setup: delete_object $SYSTEM/pods && rm /etc/kubernetes/manifests/*
  - given: the image of the API server's mirror pod has no tag
    setup: edit_object $SYSTEM/pods/kube-apiserver-first '.spec.containers[0].image = "untagged"'
  - given: the Node has no labels or annotations
    setup: edit_object /api/v1/nodes/first 'del(.metadata.annotations, .metadata.labels)'
  - given: the Node is not Ready
    setup: edit_object /api/v1/nodes/first/status '.status.conditions[0].status = "False"'
  - given: the Node reports the kubelet v1.20.0
    setup: edit_object /api/v1/nodes/first/status '.status.nodeInfo.kubeletVersion = "v1.20.0"'
  - given: the ConfigMap kubeadm-config has no data
    setup: edit_object $SYSTEM/configmaps/kubeadm-config 'del(.data)'
  - given: the ConfigMap kubelet-config is empty
    setup: edit_object $SYSTEM/configmaps/kubelet-config '.data[] = ""'

  addons:
  - given: the ConfigMaps kube-proxy and coredns are missing
    setup: delete_object $SYSTEM/configmaps/kube-proxy && delete_object $SYSTEM/configmaps/coredns
  - given: the Deployment coredns is missing
    setup: delete_object /apis/apps/v1/namespaces/kube-system/deployments/coredns
  - given: the ConfigMap coredns has no data
    setup: edit_object $SYSTEM/configmaps/coredns 'del(.data)'
  - given: CoreDNS is older, and has seven replicas and a further zone
    setup: >-
      edit_object $SYSTEM/configmaps/coredns '.data.Corefile += "own.test:53 {\n    errors\n}\n"' &&
      edit_object /apis/apps/v1/namespaces/kube-system/deployments/coredns '.spec.replicas = 7 | .spec.template.spec.containers[0].image = "coredns:v1.11.1"'
  - given: kubeadm-config disables both add-ons
    setup: >-
      edit_object $SYSTEM/configmaps/kubeadm-config '.data[] |= gsub("(?<addon>dns|proxy): {}"; "\(.addon): {disabled: true}")'
  - given: another control-plane node is not upgraded yet
    setup: hostname second && sed -i s/$PREVIOUS/v1.20.0/ /etc/kubernetes/manifests/* && publish_pods /etc/kubernetes/manifests/kube-apiserver.yaml && hostname first

  stored-configs:
  - given: kubeadm-config names an external etcd
    setup: >-
      rm -f /etc/kubernetes/manifests/etcd.yaml &&
      edit_object $SYSTEM/configmaps/kubeadm-config '.data[] |= sub("local:\n.*"; "external: {endpoints: [\"http://192.0.2.11:1\"]}")'
  - given: kubeadm-config has no controlPlaneEndpoint
    setup: edit_object $SYSTEM/configmaps/kubeadm-config '.data[] |= sub("controlPlaneEndpoint.*"; "")'

  discovery:
  - set: {Join.discovery.bootstrapToken.token: abcdef.wrong56789abcdef}
  - set: {Join.discovery.bootstrapToken.token: absent.0123456789abcdef, Join.timeouts.discovery: 300ms}
  - set: {Join.discovery.bootstrapToken.caCertHashes: ["sha256:$KEY"]}
  - set: {Join.discovery.bootstrapToken.caCertHashes: ["sha256:$KEY", $CA_HASH]}
  - set: {Join.discovery.bootstrapToken.caCertHashes: []}
  - set: {Join.discovery.bootstrapToken.caCertHashes: [], Join.discovery.bootstrapToken.unsafeSkipCAVerification: true}
  - set: {Join.discovery.bootstrapToken.caCertHashes: ["sha256:$KEY"], Join.discovery.bootstrapToken.unsafeSkipCAVerification: true}
  - set: {Join.discovery: {file: {kubeConfigPath: /srv/discovery.conf}}}
  - {set: {Join.discovery: {file: {kubeConfigPath: /srv/discovery.conf}, tlsBootstrapToken: $TOKEN}}, given: the discovery file has no credentials, setup: sed -i /client-/d discovery.conf}
  - given: cluster-info was changed after it was signed
    setup: edit_object /api/v1/namespaces/kube-public/configmaps/cluster-info '.data.kubeconfig += "#"'
  - given: cluster-info has no cluster
    setup: &no-clusters "edit_object /api/v1/namespaces/kube-public/configmaps/cluster-info '.data.kubeconfig = \"{apiVersion: v1, kind: Config}\"' && sign_cluster_info"
  - {set: {Join.discovery: {file: {kubeConfigPath: /srv/discovery.conf}}}, given: cluster-info has no cluster, setup: *no-clusters}

  external-etcd:
  - set: {Cluster.etcd.external: {endpoints: [$ETCD], caFile: /etc/kubernetes/pki/etcd/ca.crt, certFile: $ETCD_CERT, keyFile: $ETCD_KEY}}
  - set: {Cluster.etcd.external: {endpoints: [$ETCD], caFile: /srv/missing.crt, certFile: $ETCD_CERT, keyFile: $ETCD_KEY}}

  discovery-files:
  - given: the discovery file names its CA by path
    setup: "sed -i 's|certificate-authority-data:.*|certificate-authority: /srv/ca.crt|' discovery.conf && cp $CA_FILE ca.crt"
  - given: the discovery file has a tokenFile
    setup: "sed -i '/client-certificate-data/d; s|client-key-data:.*|tokenFile: /srv/token|' discovery.conf && printf $TOKEN >token"

  join-fields:
  - {set: {Join.nodeRegistration.name: other.example.test}, arrives: [other.example.test]}
  - set: {Join.nodeRegistration.name: first}
  - {set: {Join.nodeRegistration.kubeletExtraArgs: *repeated}, arrives: *ordered}
  - set: {Join.nodeRegistration: {criSocket: "unix:///run/containerd/containerd.sock", imagePullPolicy: Never, taints: [{key: own-taint, effect: NoExecute}]}}
    arrives: [own-taint]
  - set: {Join.patches.directory: /srv/patches, Join.caCertPath: /srv/own/ca.crt, Join.nodeRegistration.taints: []}
  - set: {Join.patches.directory: /srv/patches, Join.timeouts.kubeletHealthCheck: 1s}
    given: a patch moves the kubelet's healthzPort to one at which nothing responds
    setup: "echo 'healthzPort: 1' >patches/kubeletconfiguration.yaml"
  - set: {Join.dryRun: true}

  advertised-addresses:
  - set: {Join.controlPlane.localAPIEndpoint: {advertiseAddress: "2001:db8::11", bindPort: 9443}}
  - set: {Join.controlPlane.localAPIEndpoint: null}

  shared-certificates:
  - set: {Join.controlPlane.certificateKey: "${KEY//0/f}"}
  - set: {Join.controlPlane.certificateKey: null}
  - given: sa.key in the Secret kubeadm-certs is damaged
    setup: edit_object $SYSTEM/secrets/kubeadm-certs '.data["sa.key"] = "YQ=="'
  - given: the Secret kubeadm-certs lacks ca.key
    setup: edit_object $SYSTEM/secrets/kubeadm-certs 'del(.data["ca.key"])'
  - given: the Secret kubeadm-certs is missing
    setup: delete_object $SYSTEM/secrets/kubeadm-certs

  upgrade-fields:
  - set: {Upgrade.apply.etcdUpgrade: false, Upgrade.node.etcdUpgrade: false}
  - set: {Upgrade.apply.certificateRenewal: false, Upgrade.node.certificateRenewal: false}
  - {set: {Upgrade.apply.patches.directory: /srv/patches, Upgrade.node.patches.directory: /srv/patches}, arrives: ["77"]}
  - set: {Upgrade.apply.skipPhases: [addon/coredns, kubelet-config], Upgrade.node.skipPhases: [addon/coredns, kubelet-config]}

  upgrade-targets:
  - args: v1.$((MINOR + 1)).0
  - args: v1.$((MINOR + 1)).0 --force
  - args: v1.$((MINOR - 3)).0 --force
  - args: v1.$MINOR.999
  - args: v1.$MINOR.0
  - args: v1.$MINOR.0-rc.1
  - args: v1.$MINOR.0-rc.1 --allow-release-candidate-upgrades
  - args: v1.$MINOR.0-alpha.1 --allow-release-candidate-upgrades
  - args: v1.$MINOR.0-alpha.1 --allow-experimental-upgrades

  reset-fields:
  - set: {Reset.dryRun: true}
  - set: {Reset.force: false}
  - {set: {Reset.force: false}, given: the user confirms the prompt, setup: ANSWER=y}
  - set: {Reset.cleanupTmpDir: true}
  - {set: {Reset.certificatesDir: /srv/pki}, given: /srv/pki has the certificates, setup: cp -r /etc/kubernetes/pki /srv}
  - set: {Reset.skipPhases: [remove-etcd-member]}
  - {set: {Reset.unmountFlags: [MNT_DETACH]}, given: a pod's volume is mounted and busy, setup: mount_volume && exec 7</var/lib/kubelet/pods/a/volume/file}

  upgrade-patches:
  - {set: {Upgrade.apply.patches.directory: /srv/patches}, arrives: [123m]}

  without-etcd:
  - args: --dry-run
  - args: --skip-phases=preflight,etcd-join,wait-control-plane

  late-dependencies:
  - {set: {Cluster.controlPlaneEndpoint: "api.example.test:1"}, given: the kubeconfigs are missing, setup: rm /etc/kubernetes/*.conf}
  - set: {Kubelet.healthzPort: 1, Init.timeouts.kubeletHealthCheck: 300ms}
  - set: {Cluster.scheduler.extraArgs: [{name: secure-port, value: "1"}], Init.timeouts.controlPlaneComponentHealthCheck: 300ms}
  - {set: {Init.localAPIEndpoint.bindPort: 1, Init.timeouts.kubernetesAPICall: 300ms}, given: the kubeconfigs are missing, setup: rm /etc/kubernetes/*.conf}
  - set: {Kubelet.healthzPort: 1, Init.timeouts.kubeletHealthCheck: 3s}
    given: a patch moves the kubelet's healthzPort to the one that responds
    setup: "echo 'healthzPort: 11248' >patches/kubeletconfiguration.yaml"

  # No kubelet restarts the pods.
  failed-upgrades:
  - set: {Upgrade.timeouts.upgradeManifests: 300ms}
  - set: {Upgrade.timeouts.upgradeManifests: 300ms, Upgrade.apply.etcdUpgrade: false}
