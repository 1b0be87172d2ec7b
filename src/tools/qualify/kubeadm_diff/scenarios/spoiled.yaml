# Commands meet files and objects that are missing, damaged or not kubeadm's own.
- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  run: [upgrade plan $VERSION --ignore-preflight-errors=all --output=json]
  vary: [spoiled-objects, stored-configs]
  output: true
- from: initialized
  run: ["upgrade node --skip-phases=preflight,addon"]
  vary: [spoiled-node, spoiled-kubeconfigs]
- from: initialized
  config: with-endpoint
  run: [init phase certs all --config=$CONFIG, init phase kubeconfig all --config=$CONFIG, certs renew all]
  vary: [authorities, spoiled-credentials]
- from: initialized
  run: [certs check-expiration --output=json]
  vary: [authorities, spoiled-credentials, spoiled-kubeconfigs]
  output: true
- from: initialized
  config: with-endpoint
  given: the kubelet has a rotated client certificate
  setup: mkdir -p /var/lib/kubelet/pki && touch /var/lib/kubelet/pki/kubelet-client-current.pem
  run:
  - init phase kubeconfig all --config=$CONFIG
  - init phase kubelet-finalize all --config=$CONFIG
  - init phase bootstrap-token --config=$CONFIG
  - certs renew all --config=$CONFIG
  vary: [spoiled-kubeconfigs]
- from: initialized
  config: with-endpoint
  given: the CAs of the cluster and the front proxy have no key
  setup: rm /etc/kubernetes/pki/{,front-proxy-}ca.key
  run: [init --config=$CONFIG --dry-run --skip-phases=preflight, init phase upload-certs --upload-certs --config=$CONFIG]
- from: initialized
  given: the cluster has the previous minor version, and an external CA
  setup: rm /etc/kubernetes/pki/{,front-proxy-}ca.key && pretend_previous_version && follow_manifests
  config: upgrade
  run: [upgrade apply phase control-plane --config=$CONFIG]
  idleSeconds: 20

- from: initialized
  given: &used-text the node has etcd's data, a backup and further kubeconfigs
  setup: &used mkdir -p /var/lib/etcd/member /etc/kubernetes/tmp/backup && touch /etc/kubernetes/{own,bootstrap-kubelet}.conf
  run: [reset --force]
  vary: [mounts, spoiled-node, stored-configs]
  flags: each
- from: initialized
  given: *used-text
  setup: *used
  config: reset
  run: [reset --config=$CONFIG]
  vary: [reset-fields, spoiled-config]
- from: initialized
  given: *used-text
  setup: *used
  run: [reset phase * --force]
  flags: each
