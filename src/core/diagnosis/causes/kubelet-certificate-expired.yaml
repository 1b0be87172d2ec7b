title: The kubelet's own client certificate has expired
about: A running kubelet renews this certificate, unless it is embedded in kubelet.conf. `kubeadm certs renew` does not renew it.
frequency: common
endsIn: [kubelet-down, api-server-not-ready, upgraded-pod-down, api-refused]
explains: [kubelet-stopped]
ruledOutBy: [unfinished-join]
commands: [upgrade]
signs:
- fact: kubelet-certificate-expired
- kubelet: [<part|Part> of the existing bootstrap client certificate … is expired]
  until: ["Started kubelet !! .service !! : The"]
- fact: kubelet-credentials-lost
  says: &lost The kubelet cannot use kubelet.conf, as when that or its certificate is missing or has expired
- kubelet: ["unable to load bootstrap kubeconfig: stat /etc/kubernetes/bootstrap-kubelet.conf: no such file"]
  until: ["Started kubelet !! .service !! : The"]
  lastResort: true
  says: *lost
repair:
- if the node has worked, it needs a new kubelet.conf, which `kubeadm certs renew` does not issue. Stop no static pod while the kubelet is down
procedure:
- |
  on a control-plane node that has ca.key, issue credentials for one day:
  kubeadm config print init-defaults | sed 's|^certificatesDir.*|certificatesDir: /etc/kubernetes/pki\ncontrolPlaneEndpoint: "{api_server}"|' >/root/kubelet-user.yaml
  (umask 077; kubeadm kubeconfig user --config /root/kubelet-user.yaml --org system:nodes --client-name system:node:{node_name} --validity-period 24h >/root/bootstrap-kubelet.conf)
- |
  copy /root/bootstrap-kubelet.conf to {node}, if that is another machine. There, let the kubelet get a new certificate and kubelet.conf with it:
  install -m 600 /root/bootstrap-kubelet.conf /etc/kubernetes/
  systemctl restart kubelet
then: nothing
