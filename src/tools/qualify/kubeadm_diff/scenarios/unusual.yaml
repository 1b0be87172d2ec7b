# A cluster in which nearly nothing has its default goes through all commands and phases.
- config: unusual
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: unusual
- from: unusual
  config: unusual
  run: [init phase * --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
- from: unusual
  run: [init phase addon * --kubernetes-version=$VERSION --print-manifest]
  except: [all]
  flags: combined
  output: true
- from: unusual
  run: [certs renew * --cert-dir=/srv/pki, certs renew all, certs check-expiration, reset --force]
- from: unusual
  run: [kubeconfig user --client-name=own, token create --print-join-command --certificate-key=$KEY]
  output: true

- from: unusual
  given: the command runs on a new node
  setup: become_node second && enable_kubelet
  config: worker
  run: [join --config=$CONFIG --ignore-preflight-errors=all]
  idleSeconds: 10
- from: unusual
  given: the command runs on a new node
  setup: become_node second && enable_kubelet
  run: [join $ENDPOINT --control-plane --token=$TOKEN --discovery-token-ca-cert-hash=$CA_HASH --certificate-key=$KEY --apiserver-advertise-address=192.0.2.11 --apiserver-bind-port=7443 --patches=/srv/patches --ignore-preflight-errors=all]
  only: [without-etcd]
  idleSeconds: 10

- from: unusual
  given: the cluster has the previous minor version
  setup: pretend_previous_version && follow_manifests
  config: upgrade
  run: [upgrade apply --config=$CONFIG]
  only: [upgrade-patches]
  idleSeconds: 20
- from: unusual
  config: upgrade
  run: [upgrade apply phase * --config=$CONFIG, upgrade node phase * --config=$CONFIG]
  except: [all, control-plane]
- from: unusual
  setup: follow_manifests
  run: [upgrade node phase control-plane]
  idleSeconds: 20

# Each thing that init waits for is held back.
- from: unusual
  config: unusual
  run: ["init --config=$CONFIG --skip-phases=preflight,certs,upload-config/kubelet,mark-control-plane,bootstrap-token,addon,show-join-command"]
  vary: [late-dependencies]
