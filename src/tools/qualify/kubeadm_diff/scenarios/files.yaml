# What kubeadm does without an API server.
- config: plain
  run: [init --config=$CONFIG --dry-run --upload-certs --skip-phases=preflight]
  vary: [init-fields, hosts]
  featureGates: true
- config: plain
  run: [init --config=$CONFIG --dry-run --ignore-preflight-errors=all]
  vary: [spoiled-config]
- config: plain
  run: [init --config=$CONFIG]
  only: [init-modes]
- config: plain
  run: [init phase preflight --config=$CONFIG --dry-run]
  vary: [unfit-hosts]
- config: plain
  given: the ports of the control plane are in use
  setup: occupy_ports 6443 2379 2380 10257 10259
  run: [init phase preflight --config=$CONFIG --dry-run]
- config: plain
  run: [init phase certs ca --config=$CONFIG]
  vary: [key-types]
- config: unusual
  run: [init phase control-plane all --config=$CONFIG]
  vary: [spoiled-patches]
- run: [init --kubernetes-version=$VERSION --dry-run --skip-phases=preflight]

- config: plain
  run: [config migrate --old-config=$CONFIG]
  vary: [doubtful-fields, spoiled-config]
  flags: each
  output: true
- config: v1beta3
  run: [config migrate --old-config=$CONFIG, config images list --config=$CONFIG]
  output: true
- config: unusual
  run: [config migrate --old-config=$CONFIG, config images list --config=$CONFIG]
  output: true
- config: plain
  run: [config validate --config=$CONFIG]
  vary: [spoiled-config]
  flags: each
- run: [config print *, config images list --kubernetes-version=$VERSION, token generate, certs certificate-key]
  flags: each
  output: true
- run: [version, completion bash]
  flags: each
- config: unusual
  run: [certs generate-csr --config=$CONFIG]
  flags: each

- config: plain
  given: the other two CAs exist
  setup: kubeadm init phase certs etcd-ca --config=$CONFIG && kubeadm init phase certs front-proxy-ca --config=$CONFIG
  run: [init phase certs ca --config=$CONFIG]
  save: authorities
- from: authorities
  run: [init phase certs * --kubernetes-version=$VERSION, init phase kubeconfig * --kubernetes-version=$VERSION]
  except: [all]
  flags: combined
- from: authorities
  run: [init phase control-plane * --kubernetes-version=$VERSION, init phase etcd *, init phase kubelet-start]
  flags: combined
- from: authorities
  config: plain
  run: [init --config=$CONFIG --dry-run --skip-phases=preflight, init phase * --config=$CONFIG --dry-run]
- from: authorities
  config: with-endpoint
  run: [kubeconfig user --client-name=own --config=$CONFIG]
  flags: each
  output: true

# No flag chooses ECDSA, so these create as few keys as they can.
- run: ["init --dry-run --kubernetes-version=$VERSION --token=$TOKEN --certificate-key=$KEY --skip-phases=$SLOW_PHASES"]
  flags: each
- config: plain
  run: ["init --dry-run --config=$CONFIG --skip-phases=$SLOW_PHASES"]
  vary: [init-flags]
  sameAs: init --dry-run --kubernetes-version=$VERSION --token=$TOKEN --certificate-key=$KEY --skip-phases=$SLOW_PHASES
