# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: The printed clean-up undoes a first init that has failed, and spares the cluster of the second
matrix:
  # A kubelet that runs has a client certificate, even if the API server never starts.
  broken: [kubelet, apiServer]
cluster:
  endpoint: first-node
tasks:
- {name: create, create: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "control-planes:/usr/local/"}}
- name: an init fails, and is undone
  exec:
    nodes: cp1
    script: |
      cat >/root/init.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: InitConfiguration
      nodeRegistration:
        ignorePreflightErrors: [SystemVerification, Swap, FileContent--proc-sys-net-ipv4-ip_forward]
        kubeletExtraArgs: [{{ if eq .vars.broken "kubelet" }}{name: network-plugin, value: cni}{{ end }}]
      timeouts: {kubeletHealthCheck: 20s, kubernetesAPICall: 5s, controlPlaneComponentHealthCheck: 20s}
      ---
      apiVersion: kubelet.config.k8s.io/v1beta1
      kind: KubeletConfiguration
      failCgroupV1: false
      failSwapOn: false
      ---
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: ClusterConfiguration
      kubernetesVersion: $(cat /kind/version)
      etcd: {local: {imageTag: $(ctr -n k8s.io images list -q | sed -n 's|.*/etcd:||p' | tail -n 1)}}
      apiServer: {extraArgs: [{name: insecure-port, value: "0"}]}
      END
      if kubeadm init --config /root/init.yaml >/root/init.log 2>&1; then exit 1; fi
      {{ if eq .vars.broken "apiServer" }}ls /var/lib/kubelet/pki/kubelet-client-current.pem{{ end }}
      /kind/joinder explain --live /root/init.log | tee /root/plan
      printed --row 'clean up'
      ls /root/before-reset-*/kubernetes/pki/ca.key
    output: {contains: ["run `kubeadm init` again"], lacks: [has joined the cluster, do not reset]}
- {name: init, timeout: 4m, init: {}, expect: {nodes: {ready: 1}}}
- name: the old advice is pasted again
  exec:
    nodes: cp1
    script: |
      printed --row 'clean up'
    exitCode: 1
    output: {contains: ["stopped: "]}
  expect:
    progress: {within: 30s}
    lostWrites: {max: 0}
