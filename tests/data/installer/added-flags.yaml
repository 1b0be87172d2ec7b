# Each reset is declined at its prompt. Only with --v=5 does kubeadm then print a stack trace.
version: 2
summary: In the image for installers, kubeadm gets --v=5 however it is called
cluster: {forInstaller: true}
load: {off: true}
tasks:
- {name: create, create: {}}
- {name: download, exec: {nodes: cp1, command: [cp, /usr/bin/kubeadm, /root/kubeadm]}}
- name: call it
  watchKubeadm: true
  exec:
    nodes: cp1
    script: |
      is_verbose() { { echo n | "$1" reset 2>&1 || true; } | grep 'runtime.main'; }
      is_verbose /usr/bin/kubeadm
      is_verbose kubeadm
      install /root/kubeadm /usr/local/bin/
      is_verbose kubeadm
