# yaml-language-server: $schema=../../schema/workflow.v2.json
# open: no report known
# bad: kubernetes v1.36.3, v1.37.3
#
# A patched document follows its `---` on the same line, and kubeadm's messages about patches are between the documents. 1.36 does that for
# CoreDNS, and 1.37 for kube-proxy too: docs/findings/kubeadm-print-manifest.md.
version: 2
summary: The configuration has a directory of patches, and kubectl cannot read the manifests that kubeadm prints
vars: {kubernetes: v1.36}
cluster:
  name: printed-manifest
  kubernetes: "{{ .vars.kubernetes }}"
knownBad:
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0", "1.38": ">=1.38.0"}
  issue: no report known
  fails: {step: kubectl reads the manifests, error: invalid Yaml document separator}
tasks:
- name: create
  create: {}
- name: kubectl reads the manifests
  exec:
    nodes: cp1
    script: |
      mkdir /tmp/patches
      cat >/tmp/kubeadm.yaml <<END
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: InitConfiguration
      localAPIEndpoint: {advertiseAddress: 192.0.2.1}
      patches: {directory: /tmp/patches}
      ---
      apiVersion: kubeadm.k8s.io/v1beta4
      kind: ClusterConfiguration
      kubernetesVersion: $(cat /kind/version)
      END
      for addon in kube-proxy coredns; do
        kubeadm init phase addon $addon --config /tmp/kubeadm.yaml --print-manifest >/tmp/$addon.yaml
        kubectl label --local -f /tmp/$addon.yaml a=b
      done
    output: {lacks: [invalid Yaml document separator], contains: [daemonset.apps/kube-proxy, deployment.apps/coredns]}
- name: delete
  force: true
  delete: {}
