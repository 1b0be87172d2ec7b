# yaml-language-server: $schema=../../schema/workflow.v2.json
# The commands of docs/guides/recovery.md as they are there; a test compares the two. joinder's own steps only break things and let nodes join.
version: 2
summary: The commands of the recovery guide recover a cluster
cluster:
  name: runbook
  controlPlanes: 4
  # not kubeadm's defaults, so that a command which assumes them fails
  ports: {apiServer: 6444}
  kubeadm: |
    kind: ClusterConfiguration
    etcd: {local: {dataDir: /var/lib/etcd-elsewhere}}
  nodes:
  - nodes: control-planes
    files:
      /root/before-you-begin.sh: |
        export KUBECONFIG=/etc/kubernetes/admin.conf pki=/etc/kubernetes/pki/etcd
        etcd_container() { crictl ps --name '^etcd$' --label io.kubernetes.pod.namespace=kube-system | awk '/ etcd-/ {print $1}'; }
        etcdctl() { crictl exec "$(etcd_container)" etcdctl --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"; }
        flag() { sed -n "s/^ *- --$2=//p" "/etc/kubernetes/manifests/$1.yaml" | tail -n 1; }
        data_dir() { awk '$1 == "path:" {path = $2} /name: etcd-data$/ {found = path} END {print found}' /etc/kubernetes/manifests/etcd.yaml; }
tasks:
- name: init
  timeout: 4m
  init: {}
- name: join
  timeout: 5m
  join: {nodes: [cp2, cp3]}
- name: an upgrade was killed
  description: it has moved one manifest away, and written one key without its certificate
  exec:
    nodes: cp1
    script: |
      backup=/etc/kubernetes/tmp/kubeadm-backup-manifests-$(date +%F-%H-%M-%S)
      mkdir -p "$backup"
      mv /etc/kubernetes/manifests/kube-scheduler.yaml "$backup/"
      while [ -n "$(crictl ps --name '^kube-scheduler$' -q)" ]; do sleep 1; done
      openssl genrsa -out /etc/kubernetes/pki/apiserver.key 2048
- name: put the manifest back
  exec:
    nodes: cp1
    script: |
      backup=$(echo /etc/kubernetes/tmp/kubeadm-backup-manifests-*)
      for name in etcd kube-apiserver kube-controller-manager kube-scheduler; do
        manifest=/etc/kubernetes/manifests/$name.yaml
        [ -e $manifest ] || cp "$backup/$name.yaml" $manifest
      done
- name: the scheduler runs
  timeout: 2m
  exec:
    nodes: cp1
    script: until crictl ps | grep ' kube-scheduler '; do sleep 1; done
- name: renew the certificates
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      (
      set -e
      crictl info >/dev/null
      systemctl is-active kubelet
      kubeadm certs renew all
      crictl --timeout 1m stop --timeout 10 $(crictl ps --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$' -q)
      until curl -fsk "https://localhost:$(flag kube-apiserver secure-port)/readyz"; do sleep 2; done
      )
- name: save a backup
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      in_pod=$(flag etcd data-dir) data=$(data_dir) file=/root/etcd-$(date +%F-%H%M%S).db &&
        etcdctl snapshot save "${in_pod:?}/backup.db" && mv "${data:?}/backup.db" "$file"
- name: a machine burns
  fault: {id: fire, do: {kill: {what: node, nodes: cp3}}}
- name: the others see it
  wait: {time: 15s}
- name: replace a lost control plane
  exec:
    nodes: cp2
    script: |
      . /root/before-you-begin.sh
      address={{ .cluster.cp3.address }} node={{ .cluster.cp3.name }}
      id=$(etcdctl member list | grep -F -e "//$address:" -e "//[$address]:" | cut -d, -f1)
      etcdctl member remove "${id:?no member has this address}" && kubectl delete node --ignore-not-found "$node"
- name: a new machine joins
  timeout: 5m
  join: {nodes: cp4}
  expect:
    members: {voters: 3, learners: 0, started: 3}
- name: the old machine comes back
  heal: fire
- name: it runs
  wait: {until: running, nodes: cp3, within: 2m}
- name: reset it
  exec:
    nodes: cp3
    script: |
      . /root/before-you-begin.sh
      peer={{ .cluster.cp1.address }}
      (
      set -e
      give_up() { echo "stopped: $*" >&2; exit 1; }
      data=$(data_dir) url=$(flag etcd initial-advertise-peer-urls) metrics_url=$(flag etcd listen-metrics-urls)
      : "${data:?}" "${url:?}" "${metrics_url:?}" "${pki:?}" "${peer:?}"
      if [ "$peer" != none ]; then
        keys=$(mktemp -d /root/etcd-client-XXXX) # AppArmor may keep curl out of /etc
        trap 'rm -r "$keys"' EXIT
        cp $pki/ca.crt $pki/server.crt $pki/server.key "$keys"
        members=$(curl -fsS -m 10 --noproxy '*' --cacert "$keys/ca.crt" --cert "$keys/server.crt" --key "$keys/server.key" -d '{}' "https://$peer:2379/v3/cluster/member/list")
        [[ $members = *peerURLs* ]] || give_up "$peer has sent no member list"
        IFS=, read -ra urls <<<"$url"
        for url in "${urls[@]}"; do
          [[ $members != *"$url"* ]] || give_up 'this member is still in the list: remove it first'
        done
      fi
      if metrics=$(curl -fs -m 10 --noproxy '*' "${metrics_url%%,*}/metrics"); then
        [[ $metrics = *'etcd_server_has_leader 0'* ]] || give_up 'this member still works: remove it first'
      elif [ $? != 7 ]; then # 7: nothing listens there
        give_up "$metrics_url cannot be read"
      fi
      kept=$(mktemp -d /root/before-reset-XXXX)
      cp -a /etc/kubernetes/. "$kept/kubernetes"
      cp -a /etc/kubernetes/pki/. "$kept/pki"
      systemctl stop kubelet
      pkill -f "^etcd .*$pki/" || [ $? = 1 ]
      [ ! -e "$data/member/snap/db" ] || flock -w 60 "$data/member/snap/db" true
      rm -f /etc/kubernetes/admin.conf /etc/kubernetes/manifests/etcd.yaml
      [ ! -e "$data/member" ] || mv "$data/member" "$kept/"
      kubeadm reset --force --skip-phases=remove-etcd-member
      )
      ls -d /root/before-reset-*/member
      [ ! -e /var/lib/etcd-elsewhere/member ]
    # kubeadm has not asked the cluster
    output: {lacks: [Reading configuration]}
  expect:
    members: {voters: 3, learners: 0, started: 3}
- name: note the cluster's ID
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      etcdctl endpoint status --write-out fields | grep '"ClusterID"' | tee /root/old-id
- name: write what the backup must keep
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      for number in $(seq 20); do etcdctl put "/runbook/$number" "value-$RANDOM"; done
      etcdctl get --prefix /runbook/ >/root/written
      [ "$(grep -c ^value- /root/written)" = 20 ]
      kubectl create configmap runbook --from-literal=written=before-the-backup
- name: all others burn
  fault: {id: more, do: {kill: {what: node, nodes: [cp2, cp3, cp4]}}}
- name: etcd and the kubelet are restarted, and etcd answers nobody
  exec:
    nodes: cp1
    script: |
      systemctl restart kubelet
      crictl --timeout 1m stop $(crictl ps --name '^etcd$' -q)
      until crictl ps | grep ' etcd '; do sleep 1; done
  breaks: {nodes: cp1, harm: [kill]}
- name: copy its file
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      db=$(data_dir)/member/snap/db
      ls "$db" && (umask 077; cat "$db" <(openssl dgst -sha256 -binary "$db") > "/root/etcd-$(date +%F-%H%M%S).db")
- name: begin again with one member
  timeout: 5m
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      backup=$(find /root -name 'etcd-*.db' -newer /root/old-id)
      mkdir -p /run/etcd-image
      [ -e /run/etcd-image/usr ] || ctr -n k8s.io images mount "$(sed -n 's/^ *image: //p' /etc/kubernetes/manifests/etcd.yaml)" /run/etcd-image
      for program in /run/etcd-image/usr/local/bin/etcdutl /root/etcdutl /run/etcd-image/usr/local/bin/etcdctl; do [ -x $program ] && break; done
      ls -l "$backup" && $program snapshot status "$backup" --write-out table
      (
      set -eo pipefail
      crictl info >/dev/null
      : "${backup:?run step 3 first}" "${program:?run step 3 first}"
      manifests=/etc/kubernetes/manifests
      name=$(flag etcd name) url=$(flag etcd initial-advertise-peer-urls) data=$(data_dir) port=$(flag kube-apiserver secure-port)
      : "${name:?}" "${url:?}" "${data:?}" "${port:?}"
      ls -d "$data/member"
      token=restored-$(date +%s)
      held=$(mktemp -d /root/before-XXXX)
      $program snapshot restore "$backup" --data-dir "$held/new" --initial-cluster-token "$token" \
        --name "$name" --initial-cluster "$name=$url" --initial-advertise-peer-urls "$url" --bump-revision 1000000000 --mark-compacted

      mv $manifests/etcd.yaml $manifests/kube-apiserver.yaml "$held/"
      systemctl restart kubelet
      crictl ps --name '^(etcd|kube-apiserver)$' -q | xargs -r crictl --timeout 1m stop --timeout 10
      [ ! -e "$data/member/snap/db" ] || flock -w 60 "$data/member/snap/db" true
      mv "$data/member" "$held/"
      mv "$held/new/member" "$data/"
      mv "$held/etcd.yaml" "$held/kube-apiserver.yaml" $manifests/
      until curl -fsk "https://localhost:$port/readyz"; do sleep 2; done
      crictl ps --name '^kube-(controller-manager|scheduler)$' -q | xargs -r crictl --timeout 1m stop --timeout 10
      systemctl restart kubelet
      echo "The cluster works again, with one member"
      )
  # the copied file lacks the last writes, which this member had not applied
  breaks: {nodes: control-planes, harm: [second-cluster, lost-writes]}
- name: the cluster has another ID
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      id=$(etcdctl endpoint status --write-out fields | grep '"ClusterID"')
      [ "$id" != "$(cat /root/old-id)" ] || { echo "old members could take the cluster over: it still has $id"; exit 1; }
- name: the backup's writes have survived
  exec:
    nodes: cp1
    script: |
      . /root/before-you-begin.sh
      [ "$(etcdctl get --prefix /runbook/)" = "$(cat /root/written)" ] || { echo "keys are lost or changed"; exit 1; }
      kubectl --server https://{{ .cluster.cp1.address }}:6444 get configmap runbook -o yaml
    output: {contains: ["written: before-the-backup"]}
- name: new machines join
  timeout: 10m
  replace: {nodes: [cp2, cp4]}
  expect:
    members: {voters: 3, learners: 0, started: 3}
    progress: {within: 2m}
# last, because joinder's own joins need the old key
- name: the command for the new machine
  exec:
    nodes: cp2
    script: |
      . /root/before-you-begin.sh
      stored=$(kubectl -n kube-system get configmap kubeadm-config -o jsonpath='{.data.ClusterConfiguration}')
      cat >/root/upload-certs.yaml <<END
      $stored
      ---
      $(grep ^apiVersion <<<"$stored")
      kind: InitConfiguration
      localAPIEndpoint: {advertiseAddress: "$(flag kube-apiserver advertise-address)", bindPort: $(flag kube-apiserver secure-port)}
      END
      key=$(kubeadm init phase upload-certs --upload-certs --config /root/upload-certs.yaml | tail -n 1)
      kubeadm token create --print-join-command --certificate-key "${key:?}"
    output: {contains: [kubeadm join, --control-plane --certificate-key]}
- name: all is well
  exec:
    nodes: cp2
    script: |
      . /root/before-you-begin.sh
      kubectl get nodes
      etcdctl member list --write-out table
    output: {contains: [Ready, started]}
- name: delete
  force: true
  delete: {}
