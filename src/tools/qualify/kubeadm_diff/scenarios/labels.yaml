# A version is given as a label, and then stored. Or the cluster has stored a label, or the version of a CI build.
- config: plain
  given: &server a server has the labels of Kubernetes' releases
  setup: serve_release_labels
  run: ["init --config=$CONFIG --dry-run --skip-phases=preflight"]
  with: &labels
  - set: {Cluster.kubernetesVersion: null}
  - set: {Cluster.kubernetesVersion: stable-1.$MINOR}
  - set: {Cluster.kubernetesVersion: ci/latest}
  - set: {Cluster.kubernetesVersion: ci/v1.$MINOR.97-rc.0.5+abc}
  - set: {Cluster.kubernetesVersion: release/latest-1.$MINOR}
  - set: {Cluster.kubernetesVersion: "${VERSION#v}"}
- config: plain
  given: *server
  setup: serve_release_labels
  run: [config migrate --old-config=$CONFIG]
  with: *labels
  output: true
- given: *server
  setup: serve_release_labels
  run: ["init --dry-run --token=$TOKEN --skip-phases=$SLOW_PHASES --kubernetes-version=ci/latest"]

- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  given: *server
  setup: serve_release_labels
  run: ["upgrade apply --force --allow-experimental-upgrades --ignore-preflight-errors=all --dry-run"]
  with:
  - args: stable-1.$MINOR
  - args: ci/latest
- from: initialized
  config: all-commands
  given: a server has the labels of Kubernetes' releases, and kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: serve_release_labels && store_config
  run:
  - upgrade node --config=$CONFIG --dry-run
  - upgrade apply --config=$CONFIG --dry-run
  - upgrade plan --config=$CONFIG --output=json
  output: true
  with: &stored
  - set: {Cluster.kubernetesVersion: stable-1.$MINOR}
  - set: {Cluster.kubernetesVersion: ci/latest}
  - set: {Cluster.kubernetesVersion: ci/v1.$MINOR.97-rc.0.5+abc}
- from: initialized
  config: all-commands
  given: the command runs on a new node, a server has the labels of Kubernetes' releases, and kubeadm-config has the ClusterConfiguration of kubeadm.yaml
  then: serve_release_labels && store_config && become_node second
  run: [join --config=$CONFIG --dry-run --skip-phases=preflight]
  with: *stored
