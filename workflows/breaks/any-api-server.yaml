# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: any-api-server: refuses a service account token from
# One API server gets another issuer after it has joined. Each then refuses the tokens of the other, so pods fail on every other request.
version: 2
summary: Two API servers have different service account issuers
cluster:
  controlPlanes: 2
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 5m
  join: {}
- name: change the issuer
  timeout: 3m
  exec:
    nodes: cp2
    script: |
      old=$(crictl ps -q --name kube-apiserver)
      sed 's#--service-account-issuer=.*#--service-account-issuer=https://issuer.test#' /etc/kubernetes/manifests/kube-apiserver.yaml >/root/new.yaml
      mv /root/new.yaml /etc/kubernetes/manifests/kube-apiserver.yaml
      until new=$(crictl ps -q --name kube-apiserver) && [ -n "$new" ] && [ "$new" != "$old" ]; do sleep 1; done
- name: it is ready
  wait: {until: api-server, nodes: cp2, within: 1m}
- name: delete
  force: true
  delete: {}
