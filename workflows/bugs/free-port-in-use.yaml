# yaml-language-server: $schema=../../schema/workflow.v2.json
# regression: rootless-containers/usernetes#400; since kubernetes/kubernetes#138250
# good: kubernetes v1.36.3
# bad: kubernetes v1.37.3
#
# Behind NAT, the API server advertises an address that the node does not have, while etcd listens on the node's own. The preflight checks try
# etcd's ports on the API server's address, and report any error as a port that is in use: docs/findings/kubeadm-port-check.md.
version: 2
summary: The API server advertises the address of a NAT gateway, and kubeadm reports etcd's free ports as in use
vars: {kubernetes: v1.37}
cluster:
  name: free-port
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: rootless-containers/usernetes#400
  fails: {step: free ports pass, error: Port 2379 is in use}
tasks:
- name: create
  create: {}
- name: configure
  exec:
    nodes: cp1
    script: |
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      cat >/tmp/kubeadm.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: InitConfiguration
      localAPIEndpoint: {advertiseAddress: "$address"}
      nodeRegistration:
        imagePullPolicy: Never
        # a container cannot pass these
        ignorePreflightErrors: [SystemVerification, Swap]
      ---
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: ClusterConfiguration
      kubernetesVersion: $(cat /kind/version)
      apiServer:
        extraArgs: [{name: advertise-address, value: 192.0.2.1}]
      END
- name: free ports pass
  exec:
    nodes: cp1
    command: [kubeadm, init, phase, preflight, --config, /tmp/kubeadm.yaml]
    output: {lacks: [Port 2379 is in use]}
- name: a port that is in use is still reported
  exec:
    nodes: cp1
    exitCode: 1
    script: |
      systemd-run systemd-socket-activate --accept --listen=2379 true
      until ss -ltn | grep -q :2379; do sleep 0.1; done
      kubeadm init phase preflight --config /tmp/kubeadm.yaml 2>&1
    output: {contains: [Port-2379], lacks: [Port-2380]}
- name: delete
  force: true
  delete: {}
