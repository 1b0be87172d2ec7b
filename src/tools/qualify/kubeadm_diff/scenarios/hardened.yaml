# The API server refuses anonymous requests, and kubeadm installs no add-on. Each flag is also tried next to `--config`.
- config: hardened
  setup: enable_kubelet
  run: [init --config=$CONFIG --ignore-preflight-errors=all]
  idleSeconds: 20
  save: hardened
- from: hardened
  given: the command runs on a new node
  setup: become_node second && enable_kubelet
  run: [join --discovery-file=/srv/discovery.conf --ignore-preflight-errors=all]
  vary: [discovery-files]
  idleSeconds: 10
- from: hardened
  run: [upgrade apply $VERSION --yes --ignore-preflight-errors=all, upgrade node --ignore-preflight-errors=all]
- from: hardened
  config: hardened
  run: [upgrade plan $VERSION --config=$CONFIG --ignore-preflight-errors=all, reset --config=$CONFIG]

- from: hardened
  config: upgrade
  run:
  - upgrade apply --config=$CONFIG --skip-phases=preflight,control-plane,upload-config,bootstrap-token
  - upgrade node --config=$CONFIG --skip-phases=preflight,control-plane
  - upgrade plan --config=$CONFIG
  flags: each
- from: hardened
  config: reset
  run: [reset --config=$CONFIG --skip-phases=remove-etcd-member]
  flags: each
- from: hardened
  config: hardened
  run: ["init --config=$CONFIG --skip-phases=preflight,kubelet-start,wait-control-plane,upload-config,mark-control-plane,bootstrap-token,show-join-command"]
  flags: each

- from: hardened
  config: hardened
  run: [init phase control-plane all --config=$CONFIG]
  # One feature gate creates users.
  setup: cp /etc/passwd /etc/group /tmp && undo cp /tmp/passwd /tmp/group /etc
  featureGates: true
- from: hardened
  config: hardened
  run: [init phase preflight --config=$CONFIG --dry-run]
  only: [external-etcd]
- from: hardened
  run:
  - init phase certs sa --rootfs=/srv
  - certs renew admin.conf --rootfs=/srv
  - upgrade node phase kubelet-config --rootfs=/srv
  - upgrade diff $VERSION --rootfs=/srv
  - token delete $TOKEN --rootfs=/srv
