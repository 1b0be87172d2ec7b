title: The API server's certificate lacks the name or address that the node uses
about: The certificate has the `controlPlaneEndpoint`, the node's own addresses, and `apiServer.certSANs`.
frequency: occasional
endsIn: [api-silent]
stops: discovery
signs:
- kubeadm:
  - "configmaps/<cluster-info|kubeadm-config> … x509: certificate is valid for … , not {host}"
  says: The API server's certificate is not valid for {host}
repair:
- use the cluster's `controlPlaneEndpoint`. Or add {host} to `apiServer.certSANs`, and issue the certificate of each API server again
procedure:
- |
  use the cluster's `controlPlaneEndpoint`, and skip these steps. Or add {host} to `apiServer.certSANs`, and do the next three steps on one control-plane node at a time:
  kubectl -n kube-system edit configmap kubeadm-config
- |
  write a configuration for that node, with the NAME of its Node:
  kubectl -n kube-system get configmap kubeadm-config -o jsonpath='{.data.ClusterConfiguration}' >/root/certs.yaml && printf '\n---\n%s\nkind: InitConfiguration\nnodeRegistration:\n  name: %s\nlocalAPIEndpoint:\n  advertiseAddress: %s\n' "$(grep ^apiVersion /root/certs.yaml)" NAME "$(sed -n 's/.*--advertise-address=//p' /etc/kubernetes/manifests/kube-apiserver.yaml)" >>/root/certs.yaml
- |
  issue the certificate, and keep the old one. Without ca.key this changes nothing, and your external CA must issue it:
  cd /etc/kubernetes/pki && ls ca.key && grep -q InitConfiguration /root/certs.yaml && old=$(mktemp -d /root/apiserver-XXXX) && mv apiserver.crt apiserver.key $old && (kubeadm init phase certs apiserver --config /root/certs.yaml || cp -p $old/* .)
- |
  go on only when this prints ok, which can take a minute:
  kubectl --kubeconfig /etc/kubernetes/scheduler.conf --tls-server-name {host} get --raw /readyz
then: join
reproduce: {run: mistakes/endpoint-not-in-certificate}
