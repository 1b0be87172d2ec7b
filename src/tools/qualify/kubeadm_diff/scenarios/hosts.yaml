# Each fact about the host that kubeadm looks at is reversed. A trace does not show environment variables and contents, so those are listed.
- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  run: [certs renew all --config=$CONFIG]
  config: with-endpoint
  hostFacts: certs
  with: &other-kubeconfigs
  - {given: KUBECONFIG names another file; admin.conf is missing, setup: mv /etc/kubernetes/admin.conf own.conf && export KUBECONFIG=/srv/own.conf}
  - {given: the kubeconfig is in ~/.kube; admin.conf is missing, setup: mkdir .kube && mv /etc/kubernetes/admin.conf .kube/config && export HOME=/srv}
  - &no-route {given: the node has no default route, setup: default_route}
  - &two-runtimes {given: the node also has a socket of CRI-O, setup: add_second_runtime}
  - {given: the host name has changed, setup: hostname renamed}
- from: initialized
  run: [token create --print-join-command]
  hostFacts: token
  with: *other-kubeconfigs
  output: true
- from: initialized
  run: [kubeconfig user --client-name=own]
  hostFacts: kubeconfig
  with: *other-kubeconfigs
  output: true
- from: initialized
  run: [upgrade plan $VERSION --ignore-preflight-errors=all --output=yaml, certs check-expiration --output=yaml]
  with: *other-kubeconfigs
  output: true
- from: initialized
  given: the node has two container runtimes
  setup: add_second_runtime
  config: with-endpoint
  run: [init phase * --config=$CONFIG, config * --config=$CONFIG, certs generate-csr --config=$CONFIG --cert-dir=/srv/pki --kubeconfig-dir=/srv]
  except: [all, pull, client, server, peer]
- from: initialized
  config: upgrade
  run: [upgrade node --config=$CONFIG --skip-phases=addon]
  then: follow_manifests
  hostFacts: upgrade
  with: [*no-route, *two-runtimes]
  # Without etcd's data, kubeadm gives up after 30 s. With less time, the machine's load would decide whether it gets that far.
  idleSeconds: 40
- from: initialized
  config: upgrade
  setup: record_pulls
  run: [upgrade apply phase preflight --config=$CONFIG, upgrade node phase preflight --config=$CONFIG]
  with:
  - set: {Upgrade.apply.imagePullPolicy: Always, Upgrade.node.imagePullPolicy: Always}
  - set: {Upgrade.apply.imagePullPolicy: null, Upgrade.node.imagePullPolicy: null, Upgrade.apply.etcdUpgrade: false, Upgrade.node.etcdUpgrade: false}
- from: initialized
  config: reset
  given: the node has etcd's data
  setup: mkdir -p /var/lib/etcd/member
  run: [reset --config=$CONFIG]
  hostFacts: reset
  with: [*no-route, {given: the node has OpenRC, setup: use_openrc}]

- from: initialized
  given: the command runs on a new node
  setup: become_node second
  config: worker
  run: [config validate --config=$CONFIG]
  save: new-node
- from: new-node
  config: control-plane
  run: ["join --config=$CONFIG --ignore-preflight-errors=all --skip-phases=etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane"]
  hostFacts: join
  with: [*no-route]
- from: new-node
  setup: record_pulls
  config: control-plane
  run: [join phase preflight --config=$CONFIG --ignore-preflight-errors=all]
  with:
  - set: {Join.nodeRegistration.imagePullPolicy: null}
