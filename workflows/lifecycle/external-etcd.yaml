# yaml-language-server: $schema=../../schema/workflow.v2.json
# Five machines run only etcd, with TLS, as in kubeadm's "Set up a High Availability etcd Cluster with kubeadm". For joinder they are workers that
# never join. It does not watch their etcd, so the ConfigMaps that are written at each size must all be there at the end.
version: 2
summary: An API server works while its external etcd grows from one to three and five members, and shrinks again
cluster:
  name: external-etcd
  controlPlanes: 1
  workers: 5
  subnet: 10.213.99.0/24
  kubeadm: |
    kind: ClusterConfiguration
    etcd:
      local: null
      external:
        endpoints:
        - https://10.213.99.12:2379
        - https://10.213.99.13:2379
        - https://10.213.99.14:2379
        - https://10.213.99.15:2379
        - https://10.213.99.16:2379
        caFile: /etc/kubernetes/pki/etcd/ca.crt
        certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
        keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
    ---
    kind: InitConfiguration
    # kubeadm wants all endpoints to answer, but four members come later
    nodeRegistration: {ignorePreflightErrors: [all]}
load: {off: true}
tasks:
- name: create
  create: {}
- name: make a CA
  exec: {nodes: worker1, command: [kubeadm, init, phase, certs, etcd-ca]}
- name: copy it
  copy: {from: "worker1:/etc/kubernetes/pki", to: "cp1,worker2,worker3,worker4,worker5:/etc/kubernetes/"}
- name: a client certificate for the API server
  exec: {nodes: cp1, command: [kubeadm, init, phase, certs, etcd-healthcheck-client]}
- name: prepare the machines
  exec:
    nodes: workers
    parallel: true
    script: |
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      cat > /root/etcd.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: InitConfiguration
      nodeRegistration: {name: $HOSTNAME}
      localAPIEndpoint: {advertiseAddress: $address}
      ---
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: ClusterConfiguration
      kubernetesVersion: $(cat /kind/version)
      etcd:
        local:
          imageTag: $(crictl images | awk '/etcd/ {print $2}' | sort -V | tail -n 1)
          extraArgs:
      END
      for name in server peer healthcheck-client; do kubeadm init phase certs etcd-$name --config /root/etcd.yaml; done
      # the kubelet has no API server, and starts only the static pod
      echo KUBELET_KUBECONFIG_ARGS= >> /etc/default/kubelet
      mkdir -p /var/lib/kubelet
      cat > /var/lib/kubelet/config.yaml <<END
      apiVersion: kubelet.config.k8s.io/v1beta1
      kind: KubeletConfiguration
      authentication: {anonymous: {enabled: false}, webhook: {enabled: false}}
      authorization: {mode: AlwaysAllow}
      cgroupDriver: systemd
      containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
      failCgroupV1: false
      failSwapOn: false
      evictionHard: {nodefs.available: 0%, imagefs.available: 0%}
      imageGCHighThresholdPercent: 100
      staticPodPath: /etc/kubernetes/manifests
      END
- name: one member
  exec:
    nodes: worker1
    script: |
      kubeadm init phase etcd local --config /root/etcd.yaml
      systemctl restart kubelet
- name: init
  timeout: 5m
  init: {}
- name: three members
  timeout: 5m
  exec:
    nodes: [worker2, worker3]
    script: &grow |
      pki=/etc/kubernetes/pki/etcd
      etcdctl() { command etcdctl --endpoints https://10.213.99.12:2379 --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      # etcd refuses while the last new member has been connected for less than 5 s
      until added=$(etcdctl member add "$HOSTNAME" --learner --peer-urls "https://$address:2380"); do sleep 1; done
      list=$(sed -n 's/^ETCD_INITIAL_CLUSTER=//p' <<< "$added")
      cat >> /root/etcd.yaml <<END
          - {name: initial-cluster-state, value: existing}
          - {name: initial-cluster, value: $list}
      END
      kubeadm init phase etcd local --config /root/etcd.yaml
      systemctl restart kubelet
      until etcdctl member promote "$(etcdctl member list | grep "$address:2380" | cut -d, -f1)"; do sleep 1; done
- name: write with three
  exec:
    nodes: cp1
    script: &write |
      export KUBECONFIG=/etc/kubernetes/admin.conf
      cd /etc/kubernetes/pki/etcd
      list=$(etcdctl --endpoints https://10.213.99.12:2379,https://10.213.99.16:2379 --cacert ca.crt --cert healthcheck-client.crt --key healthcheck-client.key member list)
      voters=$(grep -c 'started.* false$' <<< "$list")
      until kubectl create configmap "voters-$voters"; do sleep 1; done
- name: five members
  timeout: 5m
  exec: {nodes: [worker4, worker5], script: *grow}
- name: write with five
  exec: {nodes: cp1, script: *write}
- name: one member again
  timeout: 5m
  exec:
    nodes: [worker1, worker2, worker3, worker4]
    script: |
      pki=/etc/kubernetes/pki/etcd
      etcdctl() { command etcdctl --endpoints https://10.213.99.16:2379 --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      until etcdctl member remove "$(etcdctl member list | grep "$address:2380" | cut -d, -f1)"; do sleep 1; done
      rm /etc/kubernetes/manifests/etcd.yaml
- name: write with one
  exec: {nodes: cp1, script: *write}
- name: all is there
  exec: {nodes: cp1, command: [kubectl, --kubeconfig, /etc/kubernetes/admin.conf, get, configmap, voters-3, voters-5, voters-1]}
- name: delete
  force: true
  delete: {}
