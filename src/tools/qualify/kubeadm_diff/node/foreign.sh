# shellcheck shell=bash
# What the `setup` of a scenario can call to get valid files and objects that kubeadm has not written itself.

export PKI=/etc/kubernetes/pki MANIFESTS=/etc/kubernetes/manifests APPS=/apis/apps/v1/namespaces/kube-system
NEW_KEY='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'

list_kubeconfigs() {
  find /etc/kubernetes /srv -maxdepth 1 -name '*.conf'
}

# edit_kubeconfigs SED_SCRIPT
edit_kubeconfigs() {
  list_kubeconfigs | xargs sed -i -E "$1"
}

# move_out_of_kubeconfigs absolute|relative FIELD...: replaces FIELD-data with the path of a file.
move_out_of_kubeconfigs() {
  local kubeconfig field path
  for kubeconfig in $(list_kubeconfigs); do
    for field in "${@:2}"; do
      path=${kubeconfig%.conf}-$field.pem
      sed -n "s/.* $field-data: //p" "$kubeconfig" | base64 -d >"$path"
      [ "$1" = absolute ] || path=${path##*/}
      sed -i "s| $field-data: .*| $field: $path|" "$kubeconfig"
    done
  done
}

# replace_credentials YAML: in the kubeconfigs of people, not of components.
replace_credentials() {
  list_kubeconfigs | grep -E 'admin|discovery' | xargs sed -i "/client-certificate-data/d; s|client-key-data:.*|$1|"
}

use_credential_plugin() {
  echo '{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": "stand-in"}}' >/srv/credential
  replace_credentials 'exec: {apiVersion: client.authentication.k8s.io/v1, command: cat, args: [/srv/credential], interactiveMode: Never}'
}

# convert_keys OPENSSL_ARGUMENT...
convert_keys() {
  local key
  for key in "$PKI"/{ca,sa,apiserver,etcd/ca}.key; do
    openssl "$@" -in "$key" -out /tmp/key && cat /tmp/key >"$key" || return
  done
}

# sign_again NAME SUBJECT OPENSSL_ARGUMENT...: another certificate for the same key.
sign_again() {
  openssl req -x509 -config /dev/null -key "$PKI/$1.key" -subj "$2" -days 90 "${@:3}" -out /tmp/certificate && cat /tmp/certificate >"$PKI/$1.crt"
}

# The cluster's CA keeps its key and name, so its certificates stay valid.
make_ca_intermediate() {
  # shellcheck disable=SC2086 # a list of arguments
  openssl req -x509 $NEW_KEY -subj /CN=root -keyout /srv/root.key -out /srv/root.crt &&
    openssl x509 -in "$PKI/ca.crt" -CA /srv/root.crt -CAkey /srv/root.key -days 20 -out /tmp/certificate &&
    cat /tmp/certificate /srv/root.crt >"$PKI/ca.crt"
}

# link_files FILE...: moves them elsewhere, and leaves symbolic links.
link_files() {
  local file
  for file; do
    mv "$file" /srv/linked-"${file##*/}" && ln -s /srv/linked-"${file##*/}" "$file"
  done
}

# edit_config_map NAME JQ_FILTER: the filter gets the text of each key.
edit_config_map() {
  edit_object "$SYSTEM/configmaps/$1" ".data[] |= ($2)"
}

# create_object COLLECTION YAML
create_object() {
  api POST "$1" application/yaml <<<"$2" >/dev/null
}

# add_node NAME KUBELET_VERSION READY [LABEL]
add_node() {
  create_object /api/v1/nodes "{metadata: {name: $1, labels: {${4:-own}: ''}}, spec: {unschedulable: true},
    status: {nodeInfo: {kubeletVersion: $2}, conditions: [{type: Ready, status: '$3'}]}}"
}

annotate_cri_socket() {
  edit_object /api/v1/nodes/first ".metadata.annotations[\"kubeadm.alpha.kubernetes.io/cri-socket\"] = \"$1\""
}

set_coredns_image() {
  edit_object "$APPS/deployments/coredns" ".spec.template.spec.containers[0].image = \"$1\""
}

# create_token YAML
create_token() {
  create_object "$SYSTEM/secrets" "{metadata: {name: bootstrap-token-second}, type: bootstrap.kubernetes.io/token, stringData: $1}"
}

# edit_cluster_info JQ_FILTER
edit_cluster_info() {
  edit_object /api/v1/namespaces/kube-public/configmaps/cluster-info ".data.kubeconfig |= $1" && sign_cluster_info
}

# serve_files DIRECTORY HOST...: over HTTPS. The names lead to this container, which has no other network.
serve_files() {
  local names=("${@:2}")
  names=("${names[@]/#/DNS:}")
  cp /etc/hosts /tmp/hosts
  undo cp /tmp/hosts /etc/hosts
  echo "127.0.0.1 ${*:2}" >>/etc/hosts

  export SSL_CERT_FILE=/tmp/server.crt
  # shellcheck disable=SC2086 # a list of arguments
  openssl req -x509 $NEW_KEY -subj /CN=server -addext "subjectAltName=$(IFS=, && echo "${names[*]}")" -keyout /tmp/server.key -out "$SSL_CERT_FILE"
  env -C "$1" openssl s_server -WWW -accept 443 -cert "$SSL_CERT_FILE" -key /tmp/server.key >/dev/null 2>&1 &
  undo kill "$!"
  retry curl -k https://127.0.0.1/
}

serve_release_labels() {
  mkdir -p /tmp/labels/{release,k8s-release-dev/ci}
  (
    cd /tmp/labels/release || exit
    echo "$PREVIOUS" | tee {stable,latest}"-1.$((MINOR - 1)).txt"
    echo "v1.$MINOR.98" | tee stable{,-1,"-1.$MINOR"}.txt
    echo "v1.$MINOR.99-rc.0" >"latest-1.$MINOR.txt"
    echo "v1.$((MINOR + 1)).0-alpha.1" >latest.txt
    echo "v1.$MINOR.99-rc.0.5+abc" >../k8s-release-dev/ci/latest.txt
  )
  serve_files /tmp/labels dl.k8s.io storage.googleapis.com
}
