# Commands meet valid files and objects that people, other tools or an older kubeadm have written.
- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized

- from: initialized
  config: upgrade
  then: follow_manifests
  run: ["upgrade apply --config=$CONFIG --skip-phases=preflight,upload-config,addon,bootstrap-token"]
  idleSeconds: 20
  with:
  - given: kubelet.conf names the controlPlaneEndpoint, as before 1.33
    setup: sed -i s/192.0.2.10/api.example.test/ /etc/kubernetes/kubelet.conf
  - given: kubeadm-flags.env has the flags of an older release
    setup: echo 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/containerd/containerd.sock --node-labels=a=1,b=2 --pod-infra-container-image=registry.k8s.io/pause:3.9"' >/var/lib/kubelet/kubeadm-flags.env
  - given: kubeadm-flags.env has a comment, a switch, and a value after a space
    setup: printf '# own\nKUBELET_KUBEADM_ARGS="--fail-swap-on  --v 2"\n' >/var/lib/kubelet/kubeadm-flags.env
  - given: only an annotation of the Node and a flag name the CRI socket, as before 1.34
    setup: rm -f /var/lib/kubelet/instance-config.yaml && echo 'KUBELET_KUBEADM_ARGS="--container-runtime-endpoint=unix:///run/containerd/containerd.sock"' >/var/lib/kubelet/kubeadm-flags.env && annotate_cri_socket unix:///run/containerd/containerd.sock
  - given: only an annotation of the Node names the CRI socket, without a scheme
    setup: rm -f /var/lib/kubelet/instance-config.yaml && annotate_cri_socket /run/containerd/containerd.sock
  - given: instance-config.yaml has another socket and a further setting
    setup: >-
      sed -i 's|/var/run|/run|; $a maxPods: 77' /var/lib/kubelet/instance-config.yaml
  - given: the scheduler's manifest has a comment, and defaults that another tool has spelled out
    setup: >-
      sed -i '1s/^/# own\n/; s/^spec:$/&\n  restartPolicy: Always\n  dnsPolicy: ClusterFirst/' $MANIFESTS/kube-scheduler.yaml && publish_pods $MANIFESTS/kube-scheduler.yaml
  - given: the scheduler's manifest has a flag that was added by hand, and a backup next to it
    setup: sed -i.bak 's/^    - kube-scheduler$/&\n    - --v=3/' $MANIFESTS/kube-scheduler.yaml && publish_pods $MANIFESTS/kube-scheduler.yaml
  - given: the image of etcd is newer than kubeadm's, and has a digest
    setup: >-
      sed -i -E "s|(image: .*/etcd):.*|\1:3.99.0-0@sha256:$KEY|" $MANIFESTS/etcd.yaml && publish_pods $MANIFESTS/etcd.yaml
  - given: the image of etcd is from a registry with a port, and its tag begins with v
    setup: >-
      sed -i -E 's|image: .*/etcd:(.*)-0|image: registry.example.test:5000/etcd:v\1|' $MANIFESTS/etcd.yaml && publish_pods $MANIFESTS/etcd.yaml
- from: initialized
  config: all-commands
  given: only this node has the previous version, and kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: pretend_previous_version && store_config && follow_manifests
  run: [upgrade node phase control-plane --config=$CONFIG]
  idleSeconds: 20
  with:
  - set: {Cluster.certificateValidityPeriod: 1000h, Upgrade.node.etcdUpgrade: false}
    given: the node has no super-admin.conf, as after a join
    setup: rm /etc/kubernetes/super-admin.conf
  - &external-etcd
    set: {Cluster.etcd.external: {endpoints: [$ETCD], caFile: $PKI/etcd/ca.crt, certFile: $PKI/apiserver-etcd-client.crt, keyFile: $PKI/apiserver-etcd-client.key}}
    given: the node has no manifest or server certificates of etcd
    setup: rm $MANIFESTS/etcd.yaml $PKI/etcd/{ca.key,server.*,peer.*,health*} && delete_object $SYSTEM/pods/etcd-first
- from: initialized
  config: all-commands
  given: the command runs on a new node, after the settings and certificates of kubeadm.yaml were uploaded
  then: store_config && { kubeadm init phase upload-certs --upload-certs --config=$CONFIG; become_node second; }
  run: ["join --config=$CONFIG --skip-phases=preflight,etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane"]
  with: [*external-etcd]
- from: initialized
  config: reset
  given: the node has etcd's data in /srv/etcd, which only the manifest names
  setup: mkdir -p {/srv,/var/lib}/etcd/member && sed -i 's|/var/lib/etcd|/srv/etcd|' $MANIFESTS/etcd.yaml
  run: [reset --config=$CONFIG, reset --config=$CONFIG --kubeconfig=/srv/missing.conf]
- from: initialized
  config: with-endpoint
  given: kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: store_config
  run: [reset --force]
  with:
  - set: {Cluster.certificatesDir: /srv/pki}
    given: /srv/pki has the certificates
    setup: cp -r $PKI /srv

- from: initialized
  config: upgrade
  run: [upgrade apply --config=$CONFIG --dry-run, upgrade plan --config=$CONFIG --output=json]
  output: true
  with: &stored-settings
  - given: kubeadm-config has the API version v1beta3
    setup: >-
      edit_config_map kubeadm-config 'sub("v1beta4"; "v1beta3") | gsub("(.*Period|encryption|proxy:).*"; "") | sub("apiServer: {}"; "apiServer: {timeoutForControlPlane: 7m, extraArgs: {v: \"3\"}}")'
  - given: kubeadm-config has a feature gate and a field that were removed
    setup: >-
      edit_config_map kubeadm-config '. + "featureGates: {EtcdLearnerMode: true}\nuseHyperKubeImage: false\n"'
  - given: kubeadm-config has the former registry, and pins the images of etcd and CoreDNS
    setup: >-
      edit_config_map kubeadm-config 'sub("registry.k8s.io"; "k8s.gcr.io") | sub("dns: {}"; "dns: {imageTag: v1.11.1}") | sub("local:"; "local:\n    imageTag: 3.5.9-0")'
  - given: kubeadm-config has only a version and an endpoint
    setup: edit_config_map kubeadm-config '. / "\n" | map(select(test("^(apiVersion|kind|kubernetesVersion|controlPlaneEndpoint|encryption)"))) | join("\n")'
  - given: kubelet-config and kube-proxy were edited by hand
    setup: >-
      edit_config_map kubelet-config 'sub("cgroupDriver.*"; "") + "maxPods: 77\nresolvConf: /srv/resolv.conf\nnoSuchField: 1\n"' && edit_config_map kube-proxy 'sub("mode: .*"; "mode: ipvs")'
  - given: kube-proxy's configuration has a later API version
    setup: edit_config_map kube-proxy 'sub("v1alpha1"; "v1alpha2")'
  - given: another add-on has replaced kube-proxy
    setup: delete_object $SYSTEM/configmaps/kube-proxy && delete_object $APPS/daemonsets/kube-proxy
  - given: the cluster also has an old worker, and a control-plane node that is not Ready
    setup: add_node old v1.$((MINOR - 1)).99 True && add_node second $VERSION False node-role.kubernetes.io/control-plane
  - given: the images of the mirror pods have digests, and are from a registry with a port
    setup: >-
      sed -i -E "s|image: registry.k8s.io(.*)|image: registry.example.test:5000\1@sha256:$KEY|" $MANIFESTS/* && publish_pods $MANIFESTS/*
- from: initialized
  config: upgrade
  run: ["upgrade apply --config=$CONFIG --skip-phases=control-plane,upload-config,kubelet-config,bootstrap-token,addon/kube-proxy,post-upgrade"]
  with:
  - given: CoreDNS is old, and its Corefile has deprecated options
    setup: set_coredns_image coredns:1.6.2 && edit_config_map coredns 'sub("pods insecure"; "pods insecure\n       upstream")'
  - given: CoreDNS is old, and its Corefile has a plugin that kubeadm does not know
    setup: set_coredns_image registry.example.test:5000/coredns:v1.11.1@sha256:$KEY && edit_config_map coredns 'sub("errors"; "errors\n    own")'
  - given: CoreDNS is old, and has the default Corefile
    setup: set_coredns_image coredns:v1.12.0
  - given: CoreDNS is newer than kubeadm knows
    setup: set_coredns_image coredns:v1.99.0
  - given: CoreDNS has no replicas, and its ConfigMap has a further key
    setup: edit_object $APPS/deployments/coredns '.spec.replicas = 0' && edit_object $SYSTEM/configmaps/coredns '.data.own = "kept"'
  - given: a second Deployment has the label of CoreDNS
    setup: >-
      create_object $APPS/deployments "$(api GET $APPS/deployments/coredns | jq '.metadata |= {name: "own", labels}')"
- from: initialized
  config: upgrade
  run: [upgrade apply phase bootstrap-token --config=$CONFIG]
  with:
  - given: kubeadm's bindings are missing, as after an older release
    setup: for name in kubelet-bootstrap get-nodes apiserver-kubelet-client; do delete_object /apis/rbac.authorization.k8s.io/v1/clusterrolebindings/kubeadm:$name || true; done
- from: initialized
  run: [token list --output=json]
  output: true
  with:
  - given: a token was created without kubeadm, and never expires
    setup: >-
      create_token '{token-id: second, token-secret: 0123456789abcdef, usage-bootstrap-signing: "false", usage-bootstrap-own: "true"}'
  - given: the Secret of a token has an invalid expiration
    setup: >-
      create_token '{token-id: second, token-secret: 0123456789abcdef, expiration: soon}'
  - given: the Secret of a token has the ID of another one
    setup: >-
      create_token '{token-id: abcdef, token-secret: 0123456789abcdef}'
- from: initialized
  config: unusual
  run: [config migrate --old-config=$CONFIG, config images list --config=$CONFIG]
  output: true
  with:
  - given: kubeadm.yaml has comments, and ends with a separator
    setup: >-
      sed -i 's/^---$/--- # a comment\n# another/; 1s/.*/---/; $a ---' $CONFIG
  - given: kubeadm.yaml has a byte order mark and Windows' line ends
    setup: sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' $CONFIG
  - given: kubeadm.yaml also has a document of another tool
    setup: >-
      printf -- '---\napiVersion: example.test/v1\nkind: Own\n' >>$CONFIG
  - given: kubeadm.yaml has each document twice
    setup: cat $CONFIG $CONFIG >twice && mv twice $CONFIG

- from: initialized
  given: the command runs on a new node
  setup: become_node second
  config: worker
  run: [config validate --config=$CONFIG]
  save: new-node
- from: initialized
  config: control-plane
  given: the command runs on a new node
  then: become_node second
  run: [join --config=$CONFIG --dry-run --skip-phases=preflight]
  with: *stored-settings
- from: initialized
  config: control-plane
  given: the command runs on a new node, to which the CAs were copied by hand
  then: >-
    tar -C / -chf /tmp/shared.tar $PKI/{ca,sa,front-proxy-ca,etcd/ca}.* && become_node second && tar -C / -xf /tmp/shared.tar
  run: ["join --config=$CONFIG --ignore-preflight-errors=all --dry-run --skip-phases=control-plane-prepare/download-certs"]
  with:
  - set: {Join.controlPlane.certificateKey: null}
  - {set: {Join.controlPlane.certificateKey: null}, given: the CAs have no keys, setup: "rm $PKI/{,front-proxy-,etcd/}ca.key"}
- from: new-node
  setup: enable_kubelet
  config: worker
  run: [join --config=$CONFIG --skip-phases=preflight]
  idleSeconds: 10
  with:
  - given: cluster-info has a bundle of two CAs
    setup: >-
      edit_cluster_info "sub(\"authority-data: .*\"; \"authority-data: $(cat ${CA_FILE%/*}/{front-proxy-,}ca.crt | base64 -w0)\")"
  - given: cluster-info has a name for its cluster
    setup: >-
      edit_cluster_info 'sub("name: \"\""; "name: own")'
  - given: a Node of that name exists, and is not Ready
    setup: add_node second $VERSION False
  - given: ca.crt is already on the node
    setup: mkdir $PKI && cat ${CA_FILE%/*}/{,front-proxy-}ca.crt >$PKI/ca.crt
  - set: {Join.discovery: {file: {kubeConfigPath: "https://files.example.test/discovery.conf"}}}
    given: a web server has the discovery file
    setup: serve_files /srv files.example.test
- from: new-node
  config: worker
  run: [join --config=$CONFIG --dry-run --skip-phases=preflight]
  flags: each
