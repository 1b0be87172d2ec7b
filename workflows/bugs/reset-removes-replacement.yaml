# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: no report known
# good: kubernetes v1.36.3
#
# A control plane is replaced by a machine with the same node name and another address. Later the old machine is started and reset. Its admin.conf
# still works, so kubeadm looks up "its" address by the node name, finds that of the new machine, and removes the new machine's member from etcd.
# Without admin.conf, kubeadm asks nobody and only cleans its own machine: docs/guides/recovery.md, "Reset a control plane".
version: 2
summary: kubeadm reset on a replaced control plane removes the etcd member of its replacement
vars: {kubernetes: "{{ resolve `default` }}"}
matrix:
  adminConf: [kept, deleted]
cluster:
  name: reset-replaced
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  loadBalancer: false
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: cp2}
- name: the old machine leaves etcd
  description: while it runs, since one of two voters is no quorum
  timeout: 2m
  exec:
    nodes: cp1
    script: |
      until etcdctl member remove "$(etcdctl member list | grep ", ${HOSTNAME%1}2, " | cut -d, -f1)"; do sleep 1; done
- name: it is switched off
  fault: {id: old, do: {kill: {what: node, nodes: cp2}}}
- name: the command for the new machine
  exec:
    nodes: cp1
    script: |
      kubectl --kubeconfig /etc/kubernetes/admin.conf delete node "${HOSTNAME%1}2"
      key=$(kubeadm init phase upload-certs --upload-certs --config /kind/kubeadm.conf | tail -n 1)
      kubeadm token create --print-join-command --certificate-key "$key" >/root/join
- name: copy it
  copy: {from: "cp1:/root/join", to: "cp3:/root/"}
- name: the new machine joins with the old name
  timeout: 5m
  exec:
    nodes: cp3
    script: |
      name=${HOSTNAME%3}2
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      $(cat /root/join) --node-name "$name" --ignore-preflight-errors all
      pod() { kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get pod "kube-apiserver-$name" -o yaml; }
      until pod | grep "advertise-address.endpoint: $address:"; do sleep 1; done
  # a script runs this join, so joinder does not know why its member has no name yet
  breaks: {nodes: cp3, harm: [unstarted-learner]}
  expect:
    members: {voters: 2, started: 2}
- name: the old machine is started
  heal: old
- name: it runs
  wait: {until: running, nodes: cp2, within: 2m}
- name: it is reset
  timeout: 5m
  exec:
    nodes: cp2
    env: {ADMIN_CONF: "{{ .vars.adminConf }}"}
    script: |
      [ "$ADMIN_CONF" = kept ] || rm -f /etc/kubernetes/admin.conf
      kubeadm reset --force --v 1 2>&1
      [ ! -e /var/lib/etcd/member ]
  expect:
    members: {voters: '{{ if eq .vars.adminConf "kept" }}1{{ else }}2{{ end }}'}
- name: delete
  force: true
  delete: {}
