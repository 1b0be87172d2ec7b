# yaml-language-server: $schema=../../schema/workflow.v2.json
# by-design: kubernetes-sigs/cluster-api#14197
# good: kubernetes v1.34.4, v1.36.3, v1.37.3
#
# The opposite of orphan-learner.yaml: somebody removes each member without a name, and meets one whose etcd is just starting. The
# join fails with "failed to get member … status: member … not found" when its time is up (20 s here), and nothing is left in etcd.
# Only time tells a learner that is starting from one that nobody will ever start. Cluster API keeps a member without a name for 20 s
# after a Node was created (kubernetes-sigs/cluster-api#14199). The second join has the same 20 s, counted from when the janitor first
# sees the member: since kubeadm 1.33 the Node is created only after its member has started.
version: 2
summary: A janitor removes each member without a name, and meets one that is just starting
vars: {kubernetes: "{{ resolve `default` }}"}
cluster:
  name: janitor
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
  loadBalancer: false
  timeouts: {etcdAPICall: 20s}
tasks:
- name: init
  timeout: 4m
  init: {}
- name: hasty
  timeout: 4m
  group:
    keepGoing: true
    tasks:
    - name: join beside a hasty janitor
      timeout: 3m
      join: {nodes: cp2}
      expect:
        joins: {cp2: {fails: failed to get member, residue: none}}
    - name: the hasty janitor
      timeout: 3m
      exec:
        nodes: first
        env: {GRACE: "0"}
        script: &janitor |
          export ETCDCTL_CACERT=/etc/kubernetes/pki/etcd/ca.crt ETCDCTL_CERT=/etc/kubernetes/pki/etcd/server.crt
          export ETCDCTL_KEY=/etc/kubernetes/pki/etcd/server.key
          seen= answered=$SECONDS
          while :; do
            # etcd has no quorum for a moment when its second member gets the vote
            if ! list=$(etcdctl member list); then
              [ $((SECONDS - answered)) -lt 30 ] || exit 1
              sleep 0.5
              continue
            fi
            answered=$SECONDS
            id=$(sed -n 's/, unstarted, .*//p' <<<"$list")
            if [ -n "$id" ]; then
              seen=${seen:-$SECONDS}
              if [ $((SECONDS - seen)) -ge "$GRACE" ]; then etcdctl member remove "$id"; fi
            elif [ -n "$seen" ]; then
              break
            fi
            sleep 0.1
          done
- name: reset
  timeout: 3m
  reset: {nodes: cp2}
- name: patient
  timeout: 5m
  group:
    tasks:
    - name: join beside a patient janitor
      timeout: 4m
      join: {nodes: cp2}
      expect:
        joins: ok
    - name: the patient janitor
      timeout: 4m
      exec: {nodes: first, env: {GRACE: "20"}, script: *janitor}
  expect:
    members: {voters: 2, learners: 0, started: 2}
- name: delete
  force: true
  delete: {}
