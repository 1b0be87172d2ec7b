# A cluster with few settings is upgraded.
- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  given: the cluster has the previous minor version
  setup: pretend_previous_version
  run: [upgrade diff $VERSION]
  save: outdated
- from: outdated
  setup: follow_manifests
  config: upgrade
  run: [upgrade apply --config=$CONFIG]
  idleSeconds: 20
- from: outdated
  config: upgrade
  run: [upgrade apply --config=$CONFIG --dry-run, upgrade node --config=$CONFIG --dry-run]
  vary: [upgrade-fields]
- from: outdated
  run: [upgrade apply $VERSION --force --dry-run --ignore-preflight-errors=all, upgrade node --dry-run --ignore-preflight-errors=all]
  flags: combined
- from: outdated
  run: ["upgrade apply --yes --dry-run --ignore-preflight-errors=SystemVerification --skip-phases=control-plane,upload-config,kubelet-config,bootstrap-token,addon,post-upgrade"]
  vary: [upgrade-targets]
- from: outdated
  run: [upgrade diff $VERSION, upgrade plan $VERSION --output=json --ignore-preflight-errors=all]
  flags: combined
  output: true
- from: outdated
  config: upgrade
  run: [upgrade diff --config=$CONFIG, upgrade plan --config=$CONFIG]
  vary: [spoiled-config]
- from: outdated
  config: upgrade
  run: [upgrade apply phase addon all --config=$CONFIG]
  vary: [addons]
