# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: learner-first: is a voter before it has started
# A script around kubeadm adds the member as a voter, as kubeadm did before it knew learners. The cluster of one loses its quorum.
version: 2
summary: A joining member votes from the start
cluster:
  controlPlanes: 2
  loadBalancer: false
tasks:
- name: init
  timeout: 5m
  init: {}
- name: wrap kubeadm
  exec:
    nodes: cp2
    script: |
      install /dev/stdin /usr/local/bin/kubeadm <<'END'
      #!/bin/bash -e
      [ "$1" = join ] || exec /usr/bin/kubeadm "$@"
      /usr/bin/kubeadm join phase control-plane-prepare all --config /kind/kubeadm.conf
      first=$(sed -n 's|.*server: https://\(.*\):6443|\1|p' /etc/kubernetes/admin.conf)
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      cp /etc/kubernetes/pki/etcd/{ca.crt,healthcheck-client.*} /tmp # AppArmor may keep curl out of /etc
      curl --silent --show-error --cacert /tmp/ca.crt --cert /tmp/healthcheck-client.crt --key /tmp/healthcheck-client.key \
        "https://$first:2379/v3/cluster/member/add" --data "{\"peerURLs\": [\"https://$address:2380\"]}"
      exec /usr/bin/kubeadm "$@" --skip-phases preflight
      END
- name: join
  timeout: 5m
  join: {}
  # follows from it
  breaks: {nodes: cp2, harm: [unstarted-voter]}
- name: delete
  force: true
  delete: {}
