# kubeadm may not write a directory or an object, or a server fails it. At the end, a second member of etcd joins and leaves.
- config: with-endpoint
  run: ["init --config=$CONFIG --ignore-preflight-errors=all --skip-phases=$API_PHASES"]
  with: &read-only
  - {given: /etc/kubernetes is read-only, setup: mount_at /etc/kubernetes --read-only}
  - {given: /etc/kubernetes/pki is read-only, setup: mount_at /etc/kubernetes/pki --read-only}
  - {given: /etc/kubernetes/pki/etcd is read-only, setup: mount_at /etc/kubernetes/pki/etcd --read-only}
  - {given: /etc/kubernetes/manifests is read-only, setup: mount_at /etc/kubernetes/manifests --read-only}
  - {given: /var/lib/kubelet is read-only, setup: mount_at /var/lib/kubelet --read-only}

- config: with-endpoint
  setup: enable_kubelet
  run: [init --config=$CONFIG --upload-certs --ignore-preflight-errors=all]
  idleSeconds: 20
  save: initialized
- from: initialized
  config: upgrade
  run: [certs renew all, upgrade node --config=$CONFIG --skip-phases=addon, reset --force]
  with: *read-only
- from: initialized
  setup: create_restricted_users && pretend_previous_version && cp /etc/kubernetes/super-admin.conf user.conf
  given: the cluster has the previous minor version
  run: [upgrade plan $VERSION --ignore-preflight-errors=all]
  save: restricted
- from: restricted
  config: impatient
  run: [init phase bootstrap-token --config=$CONFIG --kubeconfig=/srv/user.conf]
  idleSeconds: 10
  with:
  - {given: the user may not write secrets, setup: deny write secrets}
  - {given: the user may not write clusterrolebindings, setup: deny write clusterrolebindings}
- from: restricted
  config: impatient
  run: [init phase upload-config all --config=$CONFIG --kubeconfig=/srv/user.conf]
  idleSeconds: 10
  with:
  - {given: the user may not write configmaps, setup: deny write configmaps}
  - {given: the user may not write roles, setup: deny write roles}
- from: restricted
  config: impatient
  run: [init phase addon all --config=$CONFIG --kubeconfig=/srv/user.conf]
  idleSeconds: 10
  with:
  - {given: the user may not write deployments, setup: deny write deployments}
  - {given: the user may not write daemonsets, setup: deny write daemonsets}
- from: restricted
  config: upgrade
  run: [upgrade plan --config=$CONFIG --kubeconfig=/srv/user.conf]
  with:
  - {given: the user may not read nodes, setup: deny read nodes}
  - {given: the user may not read deployments, setup: deny read deployments}
- from: restricted
  run: ["upgrade apply $VERSION --ignore-preflight-errors=all --print-config --v=5 --skip-phases=control-plane,upload-config,bootstrap-token,addon"]
  with:
  - {given: the user confirms the prompt, setup: ANSWER=y}
- from: restricted
  run: ["upgrade apply $VERSION --print-config --skip-phases=preflight,control-plane,upload-config,kubelet-config,bootstrap-token,addon"]
  output: true
- from: restricted
  run: [token list, certs check-expiration, "certs check-expiration -o=jsonpath={.kind}"]
- from: restricted
  given: a server has the labels of Kubernetes' releases
  setup: serve_release_labels
  run: [upgrade plan --ignore-preflight-errors=all --output=json]
  flags: combined
  output: true
- from: restricted
  config: upgrade
  run: [upgrade apply phase preflight --config=$CONFIG]
  idleSeconds: 20
  with:
  - {given: the node is schedulable, setup: "edit_object /api/v1/nodes/first 'del(.spec.unschedulable)' && complete_jobs"}
- from: restricted
  config: upgrade
  run: [upgrade apply phase control-plane --config=$CONFIG]
  idleSeconds: 20
  only: [failed-upgrades]

- from: initialized
  given: the command runs on a new node
  setup: become_node second
  config: worker
  run: [config validate --config=$CONFIG]
  save: new-node
- from: new-node
  config: control-plane
  run: ["join --config=$CONFIG --ignore-preflight-errors=all --skip-phases=etcd-join,kubelet-wait-bootstrap,control-plane-join,wait-control-plane"]
  with: *read-only

# Membership is not restored with a state, so nothing can follow these.
- from: new-node
  config: control-plane
  setup: enable_kubelet && run_second_etcd
  run: [join --config=$CONFIG --ignore-preflight-errors=all --skip-phases=wait-control-plane]
  idleSeconds: 30
  save: second-member
- from: second-member
  run: [reset --force --dry-run, reset --force]
  idleSeconds: 30
