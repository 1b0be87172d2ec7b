# yaml-language-server: $schema=../../schema/workflow.v2.json
# Run this from the root of the repository. Your machine downloads Debian's packages with apt-get; the nodes stay offline.
version: 2
summary: keepalived and haproxy hold the endpoint, and the holder of its address is cut off during a join
vars:
  downloads: _artifacts/keepalived
matrix:
  from: [cp1, secondaries]
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 3
  endpoint: own
  ports: {endpoint: 8443}
tasks:
- {name: create, create: {}}
- {name: read the release, copy: {from: "cp1:/etc/os-release", to: "{{ .vars.downloads }}/{{ .cluster.cp1.name }}/"}}
- {name: read the installed packages, copy: {from: "cp1:/var/lib/dpkg/status", to: "{{ .vars.downloads }}/{{ .cluster.cp1.name }}/"}}
- {name: download, cmd: examples/keepalived/download-packages, args: ["{{ .vars.downloads }}/{{ .cluster.cp1.name }}"]}
- {name: copy the packages, copy: {from: "{{ .vars.downloads }}/{{ .cluster.cp1.name }}/packages", to: "control-planes:/root/"}}
- {name: copy the script, copy: {from: examples/keepalived/set-up-node, to: "control-planes:/root/"}}
- name: install keepalived and haproxy
  exec:
    nodes: control-planes
    parallel: true
    script: >-
      /root/set-up-node /root/packages {{ .cluster.endpoint.address }} {{ .cluster.endpoint.port }}
      {{ .cluster.cp1.address }} {{ .cluster.cp2.address }} {{ .cluster.cp3.address }}
- name: the first node holds the address
  timeout: 1m
  exec: {nodes: cp1, script: "until ip address show eth0 | grep -F ' {{ .cluster.endpoint.address }}/'; do sleep 0.5; done"}
- {name: init, timeout: 4m, init: {}}
- {name: join the second, timeout: 4m, join: {nodes: cp2}}

# This phase follows kubeadm's check of etcd, which needs all members. The rest of the join only needs the endpoint.
- name: the holder will be cut off
  fault:
    id: cut
    on: {phase: kubelet-check, node: cp3}
    do:
      partition:
        from: "{{ .vars.from }}"
        to: "{{ if eq .vars.from `cp1` }}secondaries{{ else }}cp1{{ end }}"
- name: join the third
  timeout: 4m
  join: {nodes: cp3}
  expect:
    joins: ok
    writeGap: {throughApi: {max: 30s}}
- name: the endpoint answers without the holder
  timeout: 1m
  exec: {nodes: secondaries, script: "until kubectl get node --request-timeout=5s; do sleep 1; done"}

- name: the holder returns
  heal: cut
  expect:
    members: {voters: 3, learners: 0, within: 1m}
    nodes: {ready: 3}
    lostWrites: {max: 0}
- name: the others release the address
  timeout: 1m
  exec: {nodes: secondaries, script: "while ip address show eth0 | grep -F ' {{ .cluster.endpoint.address }}/'; do sleep 0.5; done"}
