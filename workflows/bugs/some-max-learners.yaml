# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: no report known
# good: kubernetes v1.36.3
#
# `max-learners: 2` is in force on the first member only, as when the flag is set in one manifest by hand. cp2's member, with etcd's
# own limit of one, learns for ten seconds, and cp3's is added meanwhile: the first member lets it in, cp2's finds one learner too
# many and leaves it out of its list. cp3's own does not start while there are two learners. When cp2's has its vote and cp3's comes
# up and publishes its name, cp2's etcd ends in a panic, "failed to update; member unknown", at each start again: one of two voters
# is gone for good, and with it the quorum. Each member judges a change by its own flag when it applies it. The way round: the same
# flag on all members (and then frozen-initial-cluster.yaml), or on none.
version: 2
summary: Only the first member may have two learners, and two nodes join at once
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: some-learners
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 3
  loadBalancer: false
  etcd: {args: {max-learners: 2}}
  timeouts: {etcdAPICall: 45s}
# the members disagree about the limit
invariants: {off: [learner-limit]}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: the joiners' members have etcd's own limit
  timeout: 1m
  exec:
    nodes: first
    script: |
      kubectl -n kube-system get configmap kubeadm-config -o yaml >/tmp/config.yaml
      sed '/- name: max-learners/,+1d' /tmp/config.yaml | kubectl apply -f -
- name: join
  timeout: 5m
  join: {nodes: secondaries}
  breaks: {nodes: secondaries, harm: [crash, outage, members-disagree, failed-kubeadm, unstarted-learner]}
  faults:
  - {id: second, on: {phase: kubelet-start, node: cp3}, do: {pause: {what: kubeadm, nodes: cp3}}, until: 4s}
  - {id: learns, on: {call: MemberPromote, node: cp2}, do: {refuse: {times: 20}}}
  # cp3 fails, and cp2 too if it has not ended when the quorum goes: what became of etcd is judged below
  ignoreError: true
- name: the panic
  timeout: 1m
  exec: {nodes: cp2, script: "grep -rhm1 'panic: failed to update; member unknown' /var/log/pods/kube-system_etcd-*/"}
- name: the quorum is gone
  timeout: 1m
  exec:
    nodes: first
    exitCode: 1
    script: |
      export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
      export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
      etcdctl member list 2>&1
    output: {contains: [deadline exceeded]}
- name: delete
  force: true
  delete: {}
