# shellcheck shell=bash
# What kubeadm talks to. containerd, etcd and the API server are real, and the latter two get the flags of kubeadm's manifests.
# systemd, the kubelet and the controllers are stand-ins that do only what kubeadm waits for, because the real ones take minutes.

API_FLAGS=(-fsSk -H 'Authorization: Bearer stand-in')

# retry COMMAND...: until it succeeds, for as long as the last background process lives.
retry() {
  until "$@" >/dev/null 2>&1; do
    kill -0 "$!" || return
    sleep 0.5
  done
}

# Mounts the images of the API server and etcd. A node image may have several of each, and may not have unpacked them.
mount_servers() {
  # In joinder's own images, the entry point would link the store.
  [[ ! -d /kind/store || -e /var/lib/containerd/.linked ]] || cp --archive --symbolic-link --no-clobber /kind/store/. /var/lib/containerd
  containerd >"$WORK/images.log" 2>&1 &
  retry test -S /run/containerd/containerd.sock || ! tail -n 3 "$WORK/images.log" || return
  mount_image kube-apiserver "${1/+/_}" && mount_image etcd "$2" || return
  kill "$!"
  wait "$!" || true
}

# mount_image COMPONENT VERSION: the newest one if no tag has that version.
mount_image() {
  local present image
  present=$(ctr --namespace k8s.io images ls -q | grep -E "/$1(-[a-z0-9]+)?:") || ! echo "the node image has no image of $1" || return
  image=$(grep -m 1 -E ":v?$2(-[0-9]+)?\$" <<<"$present" || sort -V <<<"$present" | tail -n 1)
  mkdir -p "$WORK/images/$1"
  ctr --namespace k8s.io images mount "$image" "$WORK/images/$1" >/dev/null
}

# This one has no images.
start_containerd() {
  containerd --root /var/compare-containerd >>"$WORK/containerd.log" 2>&1 &
  retry crictl --runtime-endpoint unix:///run/containerd/containerd.sock info || ! tail -n 3 "$WORK/containerd.log"
}

start_kubelet() {
  has_api_server || start_servers || return
  local name
  name=$(node_name)
  [ -e /etc/kubernetes/kubelet.conf ] || bootstrap_kubelet "$name"
  # The node is unschedulable, so that an upgrade does not wait for a Job.
  api POST /api/v1/nodes >/dev/null <<END
{"metadata": {"name": "$name", "labels": {"kubernetes.io/hostname": "$name"}, "annotations": {"example.test/own": "kept"}},
 "spec": {"unschedulable": true, "taints": [{"key": "example.test/own", "effect": "NoSchedule"}]},
 "status": {"nodeInfo": {"kubeletVersion": "$VERSION"}, "conditions": [{"type": "Ready", "status": "True"}]}}
END
  publish_pods /etc/kubernetes/manifests/*.yaml
}

node_name() {
  grep -oP -- '--hostname-override=\K[^ "]+' /var/lib/kubelet/kubeadm-flags.env || uname -n
}

# Writes the kubeconfig that a TLS bootstrap would give the node $1. The bootstrap file is kept, because kubeadm deletes it.
bootstrap_kubelet() {
  local pem=/var/lib/kubelet/pki/kubelet-client-current.pem
  read_cluster_variables
  mkdir -p "${pem%/*}"
  cp -p /etc/kubernetes/bootstrap-kubelet.conf /srv/ || return
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/O=system:nodes/CN=system:node:$1" \
    -CA "$CA_FILE" -CAkey "${CA_FILE%.crt}.key" -keyout - >"$pem"
  sed -E "s|^( +)token:.*|\1client-certificate: $pem\n\1client-key: $pem|" /srv/bootstrap-kubelet.conf >/etc/kubernetes/kubelet.conf
}

# Creates the mirror pods of these manifests.
publish_pods() {
  local manifest component name pods=/api/v1/namespaces/kube-system/pods
  read_cluster_variables
  name=$(node_name)
  for manifest; do
    [ -e "$manifest" ] || continue
    component=$(basename "$manifest" .yaml)
    api POST "$pods?dryRun=All" application/yaml <<<"$(<"$manifest")" |
      jq --arg node "$name" --arg hash "$(cksum <"$manifest")" '
        .metadata |= {name: "\(.name)-\($node)", labels, annotations: (.annotations + {"kubernetes.io/config.hash": $hash})}
        | .spec.nodeName = $node' >"$WORK/pod.json"
    # One curl for all three, because starting it takes longer than a request.
    curl "${API_FLAGS[@]}" -X DELETE "https://$ENDPOINT$pods/$component-$name?gracePeriodSeconds=0" \
      --next "${API_FLAGS[@]}" -H 'Content-Type: application/json' -d "@$WORK/pod.json" "https://$ENDPOINT$pods" \
      --next "${API_FLAGS[@]}" -H 'Content-Type: application/merge-patch+json' -X PATCH -d '{"status": {"phase": "Running"}}' \
      "https://$ENDPOINT$pods/$component-$name/status"
  done >/dev/null
}

has_api_server() {
  [ -e "$WORK/cluster" ]
}

read_cluster_variables() {
  # shellcheck disable=SC1091 # written by `start_servers`
  ! has_api_server || . "$WORK/cluster"
}

# Prints the flags in the manifest of $1. Their paths lead to a copy of the files, which no scenario changes.
flags_of() {
  sed -nE "s|=/|=${SERVER_FILES:-$WORK/servers}/|; s|127.0.0.1|${LOOPBACK:-&}|; s|^ +- (--.*)|\1|p" "/etc/kubernetes/manifests/$1.yaml"
}

api_server_flag() {
  flags_of kube-apiserver | sed -n "s/^--$1=//p"
}

# start_server NAME FLAG...
start_server() {
  local flags
  mapfile -t flags < <(flags_of "$1")
  GOMAXPROCS=1 GOGC=200 "$WORK/images/$1/usr/local/bin/$1" "${flags[@]}" "${@:2}" >>"$WORK/$1.log" 2>&1 </dev/null &
}

start_servers() {
  archive_files - | tar -C "$WORK/servers" -x
  echo 'stand-in,stand-in,0,system:masters' >"$WORK/tokens.csv"
  cat >"$WORK/audit.yaml" <<END
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
- {level: None, users: ["system:apiserver"]}
- {level: Metadata, users: [stand-in], verbs: [create, update, patch, delete]}
- {level: Request, verbs: [create, update, patch, delete, deletecollection]}
END
  start_server etcd --unsafe-no-fsync
  start_server kube-apiserver --token-auth-file="$WORK/tokens.csv" --disable-admission-plugins=ServiceAccount \
    --watch-cache=false --enable-priority-and-fairness=false --endpoint-reconciler-type=none \
    --audit-policy-file="$WORK/audit.yaml" --audit-log-path="$WORK/audit.log"

  ENDPOINT=192.0.2.10:$(api_server_flag secure-port)
  CA_FILE=$(api_server_flag client-ca-file)
  CA_HASH=sha256:$(openssl x509 -in "$CA_FILE" -noout -pubkey | openssl pkey -pubin -outform der | sha256sum | cut -d' ' -f1)
  retry api GET /readyz </dev/null || { tail -qn 2 "$WORK"/{etcd,kube-apiserver}.log; return 1; }
  echo "ENDPOINT=$ENDPOINT CA_FILE=$CA_FILE CA_HASH=$CA_HASH ETCD=$(api_server_flag etcd-servers)" \
    "ETCD_CERT=$(api_server_flag etcd-certfile) ETCD_KEY=$(api_server_flag etcd-keyfile)" >"$WORK/cluster"
  start_health_endpoints
}

# Starts the etcd of a joining node once its manifest exists. It shares the loopback device with the first member.
run_second_etcd() {
  # etcd compares the source address of a peer with its certificate.
  ip route replace local 192.0.2.10 dev eth0 table local src 192.0.2.11
  {
    until [ -e /etc/kubernetes/manifests/etcd.yaml ]; do
      [ ! -e "$RECORD/after" ] || exit
      sleep 0.3
    done
    mkdir -p "$WORK/second"
    archive_files - | tar -C "$WORK/second" -x
    SERVER_FILES=$WORK/second LOOPBACK=127.0.0.2 start_server etcd --unsafe-no-fsync
  } &
  trap 'touch "$RECORD/after"; wait' EXIT
}

# Responds to health checks at the ports that kubeadm has configured, and at no others.
start_health_endpoints() {
  local component port
  respond_at "$(sed -n 's/^healthzPort: //p' /var/lib/kubelet/config.yaml)"
  for component in kube-controller-manager:10257 kube-scheduler:10259; do
    port=$(flags_of "${component%:*}" | sed -n 's/^--secure-port=//p')
    openssl s_server -www -accept "${port:-${component#*:}}" \
      -cert "$(api_server_flag tls-cert-file)" -key "$(api_server_flag tls-private-key-file)" >/dev/null 2>&1 </dev/null &
  done
}

# Responds with `ok` to each HTTP request at the port $1. Every Debian image has Perl.
respond_at() {
  perl -MIO::Socket::INET -e '
    $server = IO::Socket::INET->new(LocalPort => shift, Listen => 5, ReuseAddr => 1) or die;
    $SIG{PIPE} = "IGNORE";
    while ($client = $server->accept) {
      1 while <$client> =~ /\S/;
      print $client "HTTP/1.0 200 OK\r\n\r\nok";
      close $client;
    }' "$1" >/dev/null 2>&1 </dev/null &
}

# api METHOD PATH [CONTENT_TYPE]: the body is the standard input.
api() {
  read_cluster_variables
  curl "${API_FLAGS[@]}" -X "$1" -H "Content-Type: ${3:-application/json}" --data-binary @- "https://$ENDPOINT$2"
}

patch_object() {
  api PATCH "$1" application/merge-patch+json <<<"$2" >/dev/null
}

base64url() {
  basenc --base64url -w0 | tr -d =
}

# Signs cluster-info with $TOKEN, as the controller manager would.
sign_cluster_info() {
  local header payload signature path=/api/v1/namespaces/kube-public/configmaps/cluster-info
  header=$(printf '{"alg":"HS256","kid":"%s"}' "${TOKEN%.*}" | base64url)
  payload=$(api GET "$path" </dev/null | jq -j .data.kubeconfig | base64url)
  signature=$(printf %s "$header.$payload" | openssl dgst -sha256 -hmac "${TOKEN#*.}" -binary | base64url)
  patch_object "$path" "{\"data\": {\"jws-kubeconfig-${TOKEN%.*}\": \"$header..$signature\"}}"
}

call_etcd() {
  read_cluster_variables
  curl -fsSk --cert "$ETCD_CERT" --key "$ETCD_KEY" --data-binary @- "$ETCD/v3/kv/$1"
}

# Prints all keys and values of etcd.
read_objects() {
  call_etcd range <<<'{"key": "AA==", "range_end": "AA=="}'
}

# Puts back what `read_objects` has written to the file $1, except what the API server maintains itself.
restore_objects() {
  read_objects | jq --slurpfile saved "$1" '
    def by_key: .kvs | from_entries;
    by_key as $now | ($saved[0] | by_key) as $then
    | {success: [$now + $then | keys[] | select($now[.] != $then[.]) | select(@base64d | test("leases|compact") | not)
        | if $then[.] then {request_put: {key: ., value: $then[.]}} else {request_delete_range: {key: .}} end]}' |
    call_etcd txn >/dev/null
}
