# yaml-language-server: $schema=../../schema/workflow.v2.json
# kubeadm has no command that replaces the Kubernetes, etcd and front-proxy CAs, so these scripts do it: trust both CAs, issue certificates
# from the new one, forget the old one. Each script must have ended on all its nodes before the next begins, and no node may join or upgrade meanwhile.
# A real cluster needs more: a backup first, the new CA and a new certificate in each kubeconfig outside of it, and a restart of the pods that no rollout
# replaces. All join tokens are deleted. The service account key, sa.key, is not replaced, although whoever has the CAs' keys probably has it too.
version: 2
summary: All certificate authorities are replaced while clients write, and another control plane joins
cluster:
  name: ca-rotated
  controlPlanes: 4
  workers: 1
  # not the defaults, which the scripts must not rely on
  kubeadm: |
    kind: ClusterConfiguration
    encryptionAlgorithm: ECDSA-P256
    ---
    kind: KubeletConfiguration
    serverTLSBootstrap: true
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: [cp2, cp3, workers]}
- name: kubelets get serving certificates
  timeout: 3m
  exec:
    nodes: [cp1, cp2, cp3]
    script: &approve |
      export KUBECONFIG=/etc/kubernetes/admin.conf
      until openssl verify -CAfile <(openssl x509 -in /etc/kubernetes/pki/ca.crt) /var/lib/kubelet/pki/kubelet-server-current.pem; do
        kubectl get csr --field-selector spec.signerName=kubernetes.io/kubelet-serving -o name | xargs -r kubectl certificate approve
        sleep 1
      done
- name: workloads that a rollout does not restart
  exec:
    nodes: cp1
    script: |
      export KUBECONFIG=/etc/kubernetes/admin.conf
      pod='selector: {matchLabels: &app {app: none}}, template: {metadata: {labels: *app}, spec: {nodeSelector: *app, containers: [{name: none, image: none}]}}'
      kubectl apply -f - <<END
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: {name: on-delete}
      spec: {updateStrategy: {type: OnDelete}, $pod}
      ---
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: paused}
      spec: {replicas: 0, paused: true, $pod}
      ---
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: partitioned}
      spec: {replicas: 0, serviceName: none, updateStrategy: {rollingUpdate: {partition: 1} }, $pod}
      END
- name: make new CAs
  exec:
    nodes: cp1
    script: |
      (
      set -e; umask 077
      mkdir -p /root/new
      config=$(kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get configmap kubeadm-config -o 'jsonpath={.data.ClusterConfiguration}')
      echo "$config" | sed 's,^certificatesDir: .*,certificatesDir: /root/new,' > /root/new/kubeadm.yaml
      for ca in ca front-proxy-ca etcd-ca; do kubeadm init phase certs $ca --config /root/new/kubeadm.yaml; done
      kubeadm token create > /root/new/token
      )
- name: they have the cluster's algorithm
  exec:
    nodes: cp1
    script: for ca in ca front-proxy-ca etcd/ca; do openssl x509 -in /root/new/$ca.crt -noout -text | grep id-ecPublicKey; done
- name: copy them to the others
  copy: {from: "cp1:/root/new", to: "cp2,cp3,workers:/root/"}
- name: trust both
  timeout: 10m
  exec:
    nodes: [cp1, cp2, cp3]
    script: |
      (
      set -e; umask 077
      crictl info >/dev/null
      [ -e /root/old ] || { cp -aT /etc/kubernetes /root/old.part; mv /root/old.part /root/old; }
      cd /etc/kubernetes/pki
      for ca in ca front-proxy-ca etcd/ca; do cat /root/old/pki/$ca.crt /root/new/$ca.crt > $ca.crt; done
      cp /root/old/pki/ca.crt signing.crt
      encoded=$(base64 -w0 ca.crt)
      sed -i "s/\(certificate-authority-data:\).*/\1 $encoded/" ../*.conf
      sed 's,signing-cert-file=.*,signing-cert-file=/etc/kubernetes/pki/signing.crt,' ../manifests/kube-controller-manager.yaml > ../changed.yaml
      mv ../changed.yaml ../manifests/kube-controller-manager.yaml
      systemctl restart kubelet
      crictl --timeout 1m stop --timeout 10 $(crictl ps --name '^(etcd|kube-apiserver|kube-scheduler|kube-vip)$' -q)
      until curl -fsk https://localhost:6443/readyz; do sleep 2; done
      )
- name: workers trust both
  exec:
    nodes: workers
    script: |
      (
      set -e; umask 077
      [ -e /root/old.crt ] || { cp /etc/kubernetes/pki/ca.crt /root/old.part; mv /root/old.part /root/old.crt; }
      cat /root/old.crt /root/new/ca.crt > /etc/kubernetes/pki/ca.crt
      encoded=$(base64 -w0 /etc/kubernetes/pki/ca.crt)
      sed -i "s/\(certificate-authority-data:\).*/\1 $encoded/" /etc/kubernetes/kubelet.conf
      systemctl restart kubelet
      )
- name: restart the pods
  timeout: 10m
  exec:
    nodes: cp1
    script: |
      (
      set -e; umask 077
      export KUBECONFIG=/etc/kubernetes/admin.conf
      until kubectl -n kube-system get configmap kube-root-ca.crt -o 'jsonpath={.data.ca\.crt}' | cmp - /etc/kubernetes/pki/ca.crt; do sleep 2; done
      columns=:.metadata.namespace,:.kind,:.metadata.name,:.spec.updateStrategy.type,:.spec.paused,:.spec.updateStrategy.rollingUpdate.partition
      kubectl get deployment,daemonset,statefulset --all-namespaces --no-headers -o custom-columns=$columns > /root/new/workloads
      manual='$4 == "OnDelete" || $5 == "true" || $6 + 0 > 0'
      awk "$manual {next} 1" /root/new/workloads > /root/new/rolling
      while read -r namespace kind name _; do kubectl -n $namespace rollout restart $kind/$name; done < /root/new/rolling
      while read -r namespace kind name _; do kubectl -n $namespace rollout status --timeout 15m $kind/$name; done < /root/new/rolling
      awk "$manual" /root/new/workloads > /root/new/manual
      while read -r namespace kind name _; do echo "Delete the pods of $kind $namespace/$name yourself"; done < /root/new/manual
      )
    output:
      contains:
      - daemonset.apps/kube-proxy restarted
      - deployment.apps/coredns restarted
      - pods of DaemonSet default/on-delete
      - pods of Deployment default/paused
      - pods of StatefulSet default/partitioned
- name: use the new ones
  timeout: 10m
  exec:
    nodes: [cp1, cp2, cp3]
    script: |
      (
      set -e; umask 077
      crictl info >/dev/null
      cd /etc/kubernetes/pki
      for ca in ca front-proxy-ca etcd/ca; do cp /root/new/$ca.key $ca.key; cat /root/new/$ca.crt /root/old/pki/$ca.crt > $ca.crt; done
      cp /root/new/ca.crt signing.crt
      kubeadm certs renew all
      encoded=$(base64 -w0 ca.crt)
      sed -i "s/\(certificate-authority-data:\).*/\1 $encoded/" ../*.conf
      crictl --timeout 1m stop --timeout 10 $(crictl ps --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler|kube-vip)$' -q)
      until curl -fsk https://localhost:6443/readyz; do sleep 2; done
      )
- name: kubelets use them
  timeout: 5m
  exec:
    nodes: [cp1, cp2, cp3, workers]
    script: |
      (
      set -e; umask 077
      cd /etc/kubernetes
      token=$(cat /root/new/token)
      sed "s/client-certificate: .*/token: $token/; /client-key: /d" kubelet.conf > bootstrap-kubelet.conf
      kubectl --kubeconfig bootstrap-kubelet.conf get --raw /api
      rm -f /var/lib/kubelet/pki/kubelet-client-* /var/lib/kubelet/pki/kubelet-server-*
      systemctl restart kubelet
      until openssl verify -CAfile /root/new/ca.crt /var/lib/kubelet/pki/kubelet-client-current.pem; do sleep 1; done
      rm bootstrap-kubelet.conf
      )
- name: they get serving certificates of the new CA
  description: it is the first one in ca.crt now
  timeout: 3m
  exec:
    nodes: [cp1, cp2, cp3]
    script: *approve
- name: forget the old ones
  timeout: 10m
  exec:
    nodes: [cp1, cp2, cp3]
    script: |
      (
      set -e; umask 077
      crictl info >/dev/null
      cd /etc/kubernetes/pki
      for ca in ca front-proxy-ca etcd/ca; do cp /root/new/$ca.crt $ca.crt; done
      encoded=$(base64 -w0 ca.crt)
      sed -i "s/\(certificate-authority-data:\).*/\1 $encoded/" ../*.conf
      sed 's,signing-cert-file=.*,signing-cert-file=/etc/kubernetes/pki/ca.crt,' ../manifests/kube-controller-manager.yaml > ../changed.yaml
      mv ../changed.yaml ../manifests/kube-controller-manager.yaml
      systemctl restart kubelet
      crictl --timeout 1m stop --timeout 10 $(crictl ps --name '^(etcd|kube-apiserver|kube-scheduler|kube-vip)$' -q)
      until curl -fsk https://localhost:6443/readyz; do sleep 2; done
      )
- name: workers forget them
  exec:
    nodes: workers
    script: |
      (
      set -e; umask 077
      cp /root/new/ca.crt /etc/kubernetes/pki/
      encoded=$(base64 -w0 /etc/kubernetes/pki/ca.crt)
      sed -i "s/\(certificate-authority-data:\).*/\1 $encoded/" /etc/kubernetes/kubelet.conf
      systemctl restart kubelet
      )
- name: tell it to the others
  exec:
    nodes: cp1
    script: |
      (
      set -e; umask 077
      kubeadm init phase bootstrap-token
      kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system delete secret --field-selector type=bootstrap.kubernetes.io/token
      kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system delete configmap extension-apiserver-authentication
      )
- name: no token is left
  exec:
    nodes: cp1
    command: [kubeadm, token, list]
    output: {lacks: ["system:bootstrappers"]}
- name: every port presents a certificate of the new CAs
  exec:
    nodes: [cp1, cp2, cp3]
    script: |
      cp /etc/kubernetes/pki/etcd/peer.* /tmp # AppArmor may keep curl out of /etc
      address=$(ip -4 address show eth0 | grep -oP 'inet \K[^/]+')
      for one in 6443/ca 2379/etcd/ca 2380/etcd/ca; do
        ask="curl -s --http1.1 -o /dev/null --cert /tmp/peer.crt --key /tmp/peer.key https://$address:${one%%/*}/version --cacert"
        $ask /root/new/${one#*/}.crt
        if $ask /root/old/pki/${one#*/}.crt; then echo "port ${one%%/*} has an old certificate"; exit 1; fi
      done
- name: the next control plane gets a token
  exec: {nodes: cp1, command: [kubeadm, init, phase, bootstrap-token, --config, /kind/kubeadm.conf]}
- name: the next control plane gets the new CAs
  exec: {nodes: cp1, command: [kubeadm, init, phase, upload-certs, --upload-certs, --config, /kind/kubeadm.conf]}
- name: it joins
  timeout: 5m
  join: {nodes: cp4}
  expect:
    members: {voters: 4, learners: 0, started: 4}
    nodes: {ready: 5}
    lostWrites: {max: 0}
    writeGap: {max: 20s, over: run, throughApi: {max: 1m}}
    progress: {within: 2m}
- name: delete
  force: true
  delete: {}
