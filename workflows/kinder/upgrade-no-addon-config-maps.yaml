version: 1
summary: |
  A cluster without its addons' ConfigMaps is upgraded, and has them again.
vars:
  kubernetesVersion: v1.36
  # an empty name means the image of the version
  image: ""
  clusterName: kinder-no-addon
  controlPlaneNodes: 1
  workerNodes: 1
  nodes: 2
  voters: 1
  upgradeVersion: v1.37
  upgradeImage: ""
  kubeadmVerbosity: 6
tasks:
- name: create-cluster
  description: |
    Containers only; kubeadm comes later
  cmd: kinder
  args:
  - create
  - cluster
  - --name={{ .vars.clusterName }}
  - "{{ if .vars.image }}--image={{ .vars.image }}{{ else }}--kubernetes={{ .vars.kubernetesVersion }}{{ end }}"
  - --control-plane-nodes={{ .vars.controlPlaneNodes }}
  - --worker-nodes={{ .vars.workerNodes }}
  - --loglevel=debug
  timeout: 5m
- import: upgrade-artifacts-tasks.yaml
- name: init
  description: |
    kubeadm init on the first control plane
  cmd: kinder
  args:
  - do
  - kubeadm-init
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  timeout: 5m
- name: delete-addon-config-maps
  description: |
    kube-proxy's ConfigMap gets another name, which its DaemonSet knows, and CoreDNS' goes
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    node={{ .vars.clusterName }}-control-plane-1
    k() { docker exec -i "$node" kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
    k get configmap kube-proxy -o yaml | sed 's/^  name: kube-proxy$/  name: kube-proxy-own/' | k apply -f -
    k patch daemonset kube-proxy -p '{"spec":{"template":{"spec":{"volumes":[{"name":"kube-proxy","configMap":{"name":"kube-proxy-own"}}]}}}}'
    k delete configmap kube-proxy coredns
    k rollout status daemonset kube-proxy --timeout=2m
- name: join
  description: |
    kubeadm join on all others, control planes first
  cmd: kinder
  args:
  - do
  - kubeadm-join
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  timeout: 10m
- name: check-join
  description: |
    The worker has joined, and its kube-proxy runs
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    node={{ .vars.clusterName }}-control-plane-1
    k() { docker exec -i "$node" kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
    k wait --for=condition=Ready nodes --all --timeout=1m
    k rollout status daemonset kube-proxy --timeout=2m
    nodes=$(k get nodes -o name | wc -l)
    [ "$nodes" = {{ .vars.nodes }} ] || { echo "there are $nodes nodes, and not {{ .vars.nodes }}"; exit 1; }
- name: upgrade-control-plane
  description: |
    kubeadm's own upgrade, by hand. What it checks of CoreDNS needs the ConfigMap
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    node={{ .vars.clusterName }}-control-plane-1
    k() { docker exec -i "$node" kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
    v=$(docker exec "$node" cat /kinder/upgrade/version)
    ignore=--ignore-preflight-errors=SystemVerification,CoreDNSMigration,CoreDNSUnsupportedPlugins
    # kube-proxy's new image is wanted on all nodes
    for any in "$node" {{ .vars.clusterName }}-worker-1; do
      docker exec "$any" bash -c 'set -e; for t in /kinder/upgrade/$0/*.tar; do ctr -n k8s.io images import --local $t; done' "$v"
    done
    docker exec "$node" "/kinder/upgrade/$v/kubeadm" upgrade plan "$v" "$ignore" --v={{ .vars.kubeadmVerbosity }}
    docker exec "$node" "/kinder/upgrade/$v/kubeadm" upgrade apply -f -y "$v" "$ignore" --v={{ .vars.kubeadmVerbosity }}
  timeout: 10m
- name: check-addons
  description: |
    The control plane is new, and so are the addons: kubeadm has put both ConfigMaps back
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    node={{ .vars.clusterName }}-control-plane-1
    k() { docker exec -i "$node" kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system "$@"; }
    is() { [ "$2" = "$3" ] || { echo "$1 is $2, and not $3"; exit 1; }; }
    v=$(docker exec "$node" cat /kinder/upgrade/version)
    for part in kube-apiserver kube-controller-manager kube-scheduler; do
      image=$(k get pod "$part-$node" -o 'jsonpath={.spec.containers[0].image}')
      is "$part" "${image##*:}" "${v//+/_}"
    done
    k get configmap kube-proxy coredns
    k rollout status daemonset kube-proxy --timeout=2m
    k rollout status deployment coredns --timeout=2m
    is "kube-proxy's ConfigMap" "$(k get daemonset kube-proxy -o 'jsonpath={.spec.template.spec.volumes[?(@.name=="kube-proxy")].configMap.name}')" kube-proxy
    image=$(k get daemonset kube-proxy -o 'jsonpath={.spec.template.spec.containers[0].image}')
    is kube-proxy "${image##*:}" "${v//+/_}"
- name: delete
  description: |
    Containers, network and kubeconfig
  cmd: kinder
  args:
  - delete
  - cluster
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  force: true
