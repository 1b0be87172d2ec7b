# Nodes of both roles join a cluster with few settings.
- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  given: the command runs on a new node
  setup: become_node second
  config: worker
  run: [config validate --config=$CONFIG]
  save: new-node

- from: new-node
  setup: enable_kubelet
  config: worker
  run: [join --config=$CONFIG --ignore-preflight-errors=all]
  vary: [join-fields, hosts]
  idleSeconds: 10
  save: worker
- from: new-node
  config: worker
  run: [join phase kubelet-start --config=$CONFIG]
  vary: [discovery, spoiled-config]
- from: new-node
  config: worker
  run: [join phase preflight --config=$CONFIG]
  vary: [unfit-hosts]
- from: new-node
  run: [join phase kubelet-start --discovery-file=/srv/discovery.conf]
  vary: [spoiled-kubeconfigs]
- from: new-node
  run: [join $ENDPOINT --discovery-token=$TOKEN --tls-bootstrap-token=$TOKEN --discovery-token-ca-cert-hash=$CA_HASH --dry-run --ignore-preflight-errors=all]
  flags: each
- from: worker
  run: [upgrade node --ignore-preflight-errors=all, reset --force]
  vary: [dry-run, hosts]

# A second etcd member and API server would have to run. Tests with real clusters cover those phases.
- from: new-node
  setup: enable_kubelet
  config: control-plane
  run: ["join --config=$CONFIG --ignore-preflight-errors=all --skip-phases=etcd-join,wait-control-plane"]
  vary: [join-fields]
  idleSeconds: 10
- from: new-node
  config: control-plane
  run: [join --config=$CONFIG --ignore-preflight-errors=all --dry-run]
  vary: [stored-configs, advertised-addresses]
- from: new-node
  config: control-plane
  run: [join phase control-plane-prepare all --config=$CONFIG]
  vary: [shared-certificates]
  save: prepared
- from: prepared
  run: [join phase * $ENDPOINT --control-plane --token=$TOKEN --discovery-token-ca-cert-hash=$CA_HASH --dry-run]
  flags: combined

- from: initialized
  run: [token create, token create --print-join-command, token list --output=yaml, kubeconfig user --client-name=own]
  flags: combined
  output: true
- from: initialized
  config: unusual
  run: [token create $TOKEN, token create second.0123456789abcdef --ttl=0, token delete abcdef, token delete $TOKEN absent, token create --config=$CONFIG]
  vary: [dry-run]
- from: initialized
  run: [token create --print-join-command]
  only: [spoiled-kubeconfigs]
