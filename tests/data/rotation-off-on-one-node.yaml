# The kubelet works until its certificate expires, a year later.
version: 2
summary: One kubelet does not rotate its certificate
cluster:
  controlPlanes: 2
tasks:
- name: init
  init: {}
- name: join
  join: {}
- name: turn the rotation off
  exec:
    nodes: cp1
    script: |
      sed -i 's/^rotateCertificates: true/rotateCertificates: false/' /var/lib/kubelet/config.yaml
      grep -q '^rotateCertificates: false' /var/lib/kubelet/config.yaml
- name: drill
  drill: {}
- name: delete
  force: true
  delete: {}
