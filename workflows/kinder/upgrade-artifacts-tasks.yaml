# What an upgrade needs in each node: /kinder/upgrade/version, and /kinder/upgrade/vX.Y.Z with kubeadm, kubelet, kubectl and the images.
# They are taken out of a node of the new version, which comes and goes here.
version: 1
summary: |
  Imported: the importing workflow gives the vars.
vars:
  clusterName: kinder-upgrade
  upgradeVersion: v1.37
  upgradeImage: ""
tasks:
- name: upgrade-artifacts
  description: |
    Binaries and images of the new version, into all nodes
  cmd: /bin/bash
  args:
  - -c
  - |
    set -euo pipefail
    c={{ .vars.clusterName }}
    kinder create cluster --name="$c-new" {{ if .vars.upgradeImage }}--image={{ .vars.upgradeImage }}{{ else }}--kubernetes={{ .vars.upgradeVersion }}{{ end }}
    trap 'kinder delete cluster --name="$c-new"' EXIT
    v=$(docker exec "$c-new-control-plane-1" kubeadm version -o short)
    case $v in {{ .vars.upgradeVersion }} | {{ .vars.upgradeVersion }}.*) ;; *) echo "the image has $v, and not {{ .vars.upgradeVersion }}"; exit 1 ;; esac
    docker exec "$c-new-control-plane-1" bash -c '
      set -e
      mkdir -p /var/up/$0
      cd /var/up
      echo $0 > version
      cp /usr/bin/kubeadm /usr/bin/kubelet /usr/bin/kubectl $0/
      for image in $(kubeadm config images list --kubernetes-version $0 | grep -v /etcd:); do
        ctr -n k8s.io images export --local $0/$(basename ${image%%:*}).tar $image
      done' "$v"
    for node in $(kinder get nodes --name="$c"); do
      case $node in *-control-plane-*|*-worker-*) ;; *) continue ;; esac
      docker exec "$c-new-control-plane-1" tar -c -C /var/up . | docker exec -i "$node" tar -x -C /kinder/upgrade
    done
  timeout: 10m
