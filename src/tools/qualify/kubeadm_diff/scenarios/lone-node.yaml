# Facts about the host for init, and other commands that need no cluster.
- config: with-endpoint
  run: ["init --config=$CONFIG --ignore-preflight-errors=all --skip-phases=$API_PHASES"]
  hostFacts: init
  with:
  - given: swap is on
    setup: printf 'Filename\n/swap\n' >/tmp/swaps && mount --bind /tmp/swaps /proc/swaps && undo umount /proc/swaps
  - given: /var/lib/etcd is a new file system, with lost+found
    setup: mkdir -p /var/lib/etcd/lost+found
  - {given: the umask is 077, setup: umask 077}
  - {given: the time zone is not UTC, setup: export TZ=Asia/Tokyo}
  - {given: the kubelet prints no version, setup: export KUBELET_VERSION=unknown}
  - {given: the node has no init system, setup: hide_path /compare/bin/systemctl && hide_path /usr/bin/systemctl}
  - {given: the node has OpenRC, setup: use_openrc}
  - {given: a proxy is set for all addresses, setup: "export https_proxy=http://127.0.0.1:3128 HTTP_PROXY=http://127.0.0.1:3128 NO_PROXY=.example.test"}
  - set: {Init.localAPIEndpoint.advertiseAddress: "2001:db8::10", Cluster.networking.serviceSubnet: "fd00:64::/112"}
  - set: {Init.nodeRegistration.kubeletExtraArgs: [{name: cert-dir, value: /srv/kubelet}]}
    given: the kubelet has a rotated client certificate there
    setup: create_path /srv/kubelet/kubelet-client-current.pem
- config: plain
  given: KUBEADM_INIT_DRYRUN_DIR is set
  setup: mkdir -p /srv/tmp/own && export KUBEADM_INIT_DRYRUN_DIR=/srv/tmp/own
  run: [init --config=$CONFIG --dry-run --skip-phases=preflight]
- config: plain
  setup: record_pulls
  run: [init phase preflight --config=$CONFIG --ignore-preflight-errors=all, config images pull --config=$CONFIG]
  with:
  - set: {Init.nodeRegistration: {imagePullPolicy: Always, imagePullSerial: false}}
  - set: {Init.nodeRegistration.imagePullPolicy: Never}
  - set: {Cluster.imageRepository: registry.example.test/own, Cluster.dns.disabled: true, Cluster.proxy.disabled: true}

- run:
  - upgrade apply $VERSION --force --dry-run --ignore-preflight-errors=all
  - upgrade node --dry-run --ignore-preflight-errors=all
  - reset --force --dry-run
  - completion zsh
  - version --output=yaml
- config: plain
  given: the node has the files of init, but no admin.conf and no cluster
  setup: kubeadm init --config=$CONFIG --skip-phases=preflight,$API_PHASES && rm /etc/kubernetes/admin.conf
  run: [upgrade apply $VERSION --force --dry-run --ignore-preflight-errors=all, reset --force --dry-run, reset --force]
- given: nothing responds at the endpoint
  run: ["join 192.0.2.11:1 --token=$TOKEN --discovery-token-unsafe-skip-ca-verification --dry-run --ignore-preflight-errors=all"]
- run: [init phase control-plane all --kubernetes-version=$VERSION]
  with:
  - args: --apiserver-extra-args=own=a,v=3 --controller-manager-extra-args=v=4 --scheduler-extra-args=v=5
  - args: --feature-gates=NodeLocalCRISocket=true
  - args: --feature-gates=NodeLocalCRISocket
- given: a server has the labels of Kubernetes' releases
  setup: serve_release_labels
  run: [config images list]
  output: true
  with:
  - args: --kubernetes-version=stable
  - args: --kubernetes-version=ci/latest
  - args: --kubernetes-version=latest-1.$MINOR
- config: plain
  # This feature gate creates users.
  setup: cp /etc/passwd /etc/group /tmp && undo cp /tmp/passwd /tmp/group /etc
  run: ["init --config=$CONFIG --skip-phases=preflight,$API_PHASES"]
  with:
  - set: {Cluster.featureGates.RootlessControlPlane: true}
  - set: {Cluster.featureGates.RootlessControlPlane: true}
    given: an earlier init has created the users
    setup: kubeadm init --config=$CONFIG --skip-phases=preflight,$API_PHASES
- config: v1beta3
  run: ["init --config=$CONFIG --dry-run --skip-phases=$SLOW_PHASES"]
- config: unusual
  run: [init phase addon coredns --config=$CONFIG --print-manifest, init phase addon kube-proxy --config=$CONFIG --print-manifest]
  output: true
