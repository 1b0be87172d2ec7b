version: 1
summary: |
  kubeadm, kubelet and the control plane are of up to three releases.
vars:
  kubernetesVersion: v1.36
  # an empty name means the image of the version
  image: ""
  clusterName: kinder-xony
  controlPlaneNodes: 3
  workerNodes: 2
  nodes: 5
  voters: 3
  kubeadmImage: ""
  kubeadmVersion: v1.37
  kubeletImage: ""
  kubeletVersion: v1.36
  ignored: "Swap,SystemVerification,FileContent--proc-sys-net-bridge-bridge-nf-call-iptables,KubeletVersion"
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
- name: other-versions
  description: |
    Another release's kubeadm and kubelet into all nodes, with the images that this kubeadm wants beside
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    c={{ .vars.clusterName }}
    trap 'kinder delete clusters "$c-kubeadm" "$c-kubelet"' EXIT
    kinder create cluster --name="$c-kubeadm" {{ if .vars.kubeadmImage }}--image={{ .vars.kubeadmImage }}{{ else }}--kubernetes={{ .vars.kubeadmVersion }}{{ end }}
    kinder create cluster --name="$c-kubelet" {{ if .vars.kubeletImage }}--image={{ .vars.kubeletImage }}{{ else }}--kubernetes={{ .vars.kubeletVersion }}{{ end }}
    docker exec "$c-kubeadm-control-plane-1" bash -c '
      set -e
      mkdir /var/bits
      cd /var/bits
      cp /usr/bin/kubeadm .
      for image in $(kubeadm config images list --kubernetes-version $0 | grep -v -e /etcd: -e /kube-); do
        ctr -n k8s.io images export --local $(basename ${image%%:*}).tar $image
      done' "$(docker exec "$c-control-plane-1" cat /kind/version)"
    for node in $(kinder get nodes --name="$c"); do
      case $node in *-control-plane-*|*-worker-*) ;; *) continue ;; esac
      docker exec "$c-kubeadm-control-plane-1" tar -c -C /var bits | docker exec -i "$node" bash -c '
        set -e
        tar -x -C /var
        mv /var/bits/kubeadm /usr/bin/kubeadm
        for tar in /var/bits/*.tar; do ctr -n k8s.io images import --local "$tar"; done
        rm -r /var/bits'
      docker exec "$c-kubelet-control-plane-1" tar -c -C /usr/bin kubelet | docker exec -i "$node" tar -x -C /usr/bin
      is=$(docker exec "$node" bash -c 'kubeadm version -o short; kubelet --version')
      # v1.36 stands for each of its patch versions
      [[ $is == {{ .vars.kubeadmVersion }}?(.*)$'\nKubernetes '{{ .vars.kubeletVersion }}?(.*) ]] || { echo "$node has $is"; exit 1; }
    done
  timeout: 10m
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
  - --copy-certs=auto
  - --ignore-preflight-errors={{ .vars.ignored }}
  timeout: 5m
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
  - --copy-certs=auto
  - --ignore-preflight-errors={{ .vars.ignored }}
  timeout: 10m
- name: cluster-info
  description: |
    Nodes, pods and members, for people
  cmd: kinder
  args:
  - do
  - cluster-info
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
- import: check-tasks.yaml
- name: smoke-test
  description: |
    A pod behind a service, asked from each node, and asked for a name
  cmd: kinder
  args:
  - do
  - smoke-test
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  timeout: 5m
- name: get-logs
  description: |
    Logs of all nodes
  cmd: kinder
  args:
  - export
  - logs
  - --loglevel=debug
  - --name={{ .vars.clusterName }}
  - "{{ .env.ARTIFACTS }}"
  force: true
  ignoreError: true
  timeout: 5m
- name: reset
  description: |
    kubeadm reset on all nodes
  cmd: kinder
  args:
  - do
  - kubeadm-reset
  - --name={{ .vars.clusterName }}
  - --loglevel=debug
  - --kubeadm-verbosity={{ .vars.kubeadmVerbosity }}
  force: true
  timeout: 5m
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
