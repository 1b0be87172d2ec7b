# shellcheck shell=bash
# What the `setup` of a scenario can call. Files and API objects are restored afterwards; anything else needs an `undo`.

export TOKEN=abcdef.0123456789abcdef
export KEY=00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff
export SYSTEM=/api/v1/namespaces/kube-system
# The phases of init that take time, and that the later ones can do without.
SLOW_PHASES=$(echo preflight certs/{apiserver{,-kubelet-client,-etcd-client},front-proxy-{ca,client},etcd-{ca,server,peer,healthcheck-client},sa} \
  kubeconfig/{super-admin,kubelet,controller-manager,scheduler})
export SLOW_PHASES=${SLOW_PHASES// /,}
# The phases of init that need an API server.
export API_PHASES=wait-control-plane,upload-config,upload-certs,mark-control-plane,bootstrap-token,addon,show-join-command

# Runs this command after the scenario.
undo() {
  echo "$*" >>"$WORK/undo"
}

remove_files() {
  # shellcheck disable=SC2086 # a list of paths
  (cd / && rm -rf $WATCHED)
}

# Sets the host name. The program of this name may not start: on Ubuntu, the host's AppArmor profile for it applies in a node too.
hostname() {
  echo "$1" >/proc/sys/kernel/hostname
}

# Turns the node into one with the host name $1 on which kubeadm has never run.
become_node() {
  [ ! -e /etc/kubernetes/admin.conf ] || cp /etc/kubernetes/admin.conf /srv/discovery.conf
  rm -rf /etc/kubernetes /var/lib/{kubelet,etcd} /srv/{pki,etcd}
  mkdir -p /etc/kubernetes/manifests /srv
  hostname "$1"
}

# One patch of each type and for each target, and two whose order matters.
write_patches() {
  mkdir -p /srv/patches
  (
    cd /srv/patches || exit
    echo 'metadata: {annotations: {patched: first, patched-once: kept}}' >kube-apiserver0+merge.yaml
    echo 'metadata: {annotations: {patched: second}}' >kube-apiserver1.yaml
    echo '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--v=3"}]' >kube-scheduler+json.json
    echo 'spec: {containers: [{name: etcd, resources: {requests: {cpu: 123m}}}]}' >etcd+strategic.yaml
    printf '%s\n' 'metadata: {labels: {one: a}}' --- 'metadata: {labels: {two: b}}' >kube-controller-manager.yaml
    echo 'maxPods: 77' >kubeletconfiguration.yaml
    echo 'spec: {replicas: 5}' >corednsdeployment.yaml
    echo 'not a patch' >README.txt
  )
}

# spoil HOW PATH
spoil() {
  case $1 in
  missing) rm -r "$2" ;;
  empty) : >"$2" ;;
  garbage) echo '{[ not: valid' >"$2" ;;
  bare) sed -i -nE '/^(apiVersion|kind|current-context|-----)/p' "$2" ;;
  wrong-kind) printf 'apiVersion: v1\nkind: Service\n' >"$2" ;;
  directory) rm "$2" && mkdir "$2" ;;
  esac
}

# remove_key KEY FILE...: removes a top-level key of YAML files.
remove_key() {
  sed -i -E "/^$1:/,/^[a-z]/{/^($1:|[ -])/d}" "${@:2}"
}

delete_object() {
  api DELETE "$1?gracePeriodSeconds=0" </dev/null >/dev/null
}

# edit_object PATH JQ_FILTER
edit_object() {
  api GET "$1" </dev/null | jq "$2" | api PUT "$1" >/dev/null
}

# Lets `systemctl restart kubelet` start the servers, register the node and publish its pods.
enable_kubelet() {
  export KUBELET_STARTS=1
}

# Publishes each manifest that changes, as an upgrade expects.
follow_manifests() {
  local manifest
  rm -rf "$WORK/published"
  cp -r /etc/kubernetes/manifests "$WORK/published"
  while sleep 0.3 && [ ! -e "$RECORD/after" ]; do
    for manifest in /etc/kubernetes/manifests/*.yaml; do
      [ "$(<"$manifest")" != "$(<"$WORK/published/${manifest##*/}")" ] || continue
      cp "$manifest" "$WORK/published/" && publish_pods "$WORK/published/${manifest##*/}"
    done
  done &
  trap 'touch "$RECORD/after"; wait' EXIT
}

# Marks each Job as complete, as its controller would.
complete_jobs() {
  local job jobs=/apis/batch/v1/namespaces/kube-system/jobs time=2000-01-01T00:00:00Z
  while sleep 0.3 && [ ! -e "$RECORD/after" ]; do
    for job in $(api GET $jobs | jq -r '.items[].metadata.name'); do
      edit_object "$jobs/$job/status" ".status = {startTime: \"$time\", completionTime: \"$time\",
        conditions: [{type: (\"SuccessCriteriaMet\", \"Complete\"), status: \"True\"}]}"
    done
  done &
  trap 'touch "$RECORD/after"; wait' EXIT
}

# Makes the node and the cluster look as if they had the previous minor version, so that an upgrade has work to do.
pretend_previous_version() {
  sed -i -E "s/:$VERSION\$/:$PREVIOUS/; s|(image: .*/etcd):.*|\1:3.5.0-0|" /etc/kubernetes/manifests/*.yaml
  publish_pods /etc/kubernetes/manifests/*.yaml
  edit_object "$SYSTEM/configmaps/kubeadm-config" ".data[] |= sub(\"$VERSION\"; \"$PREVIOUS\")"
}

# default_route [ROUTE...]: replaces the default route, or removes it.
default_route() {
  undo ip route replace default via 192.0.2.1
  ip route del default
  [ $# = 0 ] || ip route add default "$@"
}

# mount_at PATH [OPTION...]
mount_at() {
  mkdir -p "$1"
  undo "while umount --lazy $1; do :; done"
  mount --bind "${@:2}" "$1" "$1"
}

# Mounts a pod's volume, whose data must outlive the node.
mount_volume() {
  mkdir -p /srv/volume /var/lib/kubelet/pods/a/volume
  echo data >/srv/volume/file
  undo 'while umount --lazy /var/lib/kubelet/pods/a/volume; do :; done'
  mount --bind /srv/volume /var/lib/kubelet/pods/a/volume
}

# Moves the directory $1 elsewhere, and leaves a symbolic link.
link_directory() {
  mkdir -p "$1" && mv "$1" /srv/linked && ln -s /srv/linked "$1"
}

add_second_runtime() {
  undo rm -r /run/crio
  mkdir /run/crio && ln -s /run/containerd/containerd.sock /run/crio/crio.sock
}

occupy_ports() {
  local port
  for port; do
    respond_at "$port"
    undo kill "$!"
    retry curl "http://127.0.0.1:$port"
  done
}

run_as_nobody() {
  export AS_USER='setpriv --reuid 65534 --regid 65534 --clear-groups'
}

is_watched() {
  [[ $1 =~ ^/(${WATCHED// /|})(/|$) ]]
}

# A file of the kernel or the engine cannot be moved, so it becomes empty.
hide_path() {
  if is_watched "$1"; then
    rm -rf "$1"
  elif mv "$1" "$1.hidden"; then
    undo "rm -rf $1; mv $1.hidden $1"
  elif [ -f "$1" ]; then
    mount --bind /dev/null "$1" && undo umount "$1"
  fi
}

# Its name decides whether it becomes a binary, a socket, a file or a directory.
create_path() {
  local top=$1
  [ ! -e "$1" ] || return 0
  until [ -e "${top%/*}/" ]; do top=${top%/*}; done
  undo rm -rf "$top"
  mkdir -p "${1%/*}/"
  case $1 in
  *bin/*) ln -s /bin/true "$1" ;;
  *.sock) ln -s /run/containerd/containerd.sock "$1" ;;
  *.*) touch "$1" ;;
  *) mkdir "$1" ;;
  esac
}

# replace_file PATH LINE...: also a file of the kernel or the engine.
replace_file() {
  local copy
  copy=$(mktemp)
  printf '%s\n' "${@:2}" >"$copy"
  mount --bind "$copy" "$1" && undo umount "$1"
}

# edit_file PATH SED_SCRIPT
edit_file() {
  replace_file "$1" "$(sed -E "$2" "$1")"
}

# replace_kernel_config LINE...
replace_kernel_config() {
  local path
  if [ -e /proc/config.gz ]; then
    printf '%s\n' "$@" | gzip >/tmp/config.gz
    mount --bind /tmp/config.gz /proc/config.gz && undo umount /proc/config.gz
  else
    path=/boot/config-$(uname -r)
    create_path "$path" && printf '%s\n' "$@" >"$path"
  fi
}

# add_interface ADDRESS: it is called eth1.
add_interface() {
  undo ip link del eth1
  printf '%s\n' 'link add eth1 type veth peer name peer1' "address add $1 dev eth1" 'link set eth1 up' 'link set peer1 up' | ip -batch -
}

# mount_volume_at PATH: below the kubelet's directory.
mount_volume_at() {
  mkdir -p /srv/volume "/var/lib/kubelet/$1"
  echo data >/srv/volume/file
  undo "while umount --lazy '/var/lib/kubelet/$1'; do :; done"
  mount --bind /srv/volume "/var/lib/kubelet/$1"
}

keep_users() {
  cp /etc/passwd /etc/group /tmp && undo cp /tmp/passwd /tmp/group /etc
}

start_service() {
  export ACTIVE_SERVICES="${ACTIVE_SERVICES-kubelet} $1"
}

stop_service() {
  local active=${ACTIVE_SERVICES-kubelet}
  export ACTIVE_SERVICES=${active/$1/}
}

disable_service() {
  export DISABLED_SERVICE=$1
}

use_openrc() {
  local name
  hide_path /compare/bin/systemctl
  hide_path /usr/bin/systemctl
  for name in openrc rc-service rc-update; do
    # As with systemctl, read-only calls are not recorded.
    printf '#!/bin/sh\ncase $* in show* | *status) ;; *) echo %s "$*" >>%s ;; esac\n' "$name" "$RECORD/services" >"/compare/bin/$name"
    chmod +x "/compare/bin/$name"
    undo rm "/compare/bin/$name"
  done
}

# list_openrc_services LINE...: what `rc-update show` prints.
list_openrc_services() {
  printf "echo '%s'\n" "$@" >>/compare/bin/rc-update
}

# Makes the images that kubeadm tries to pull a part of the result.
record_pulls() {
  : >"$WORK/containerd.log"
  undo cp "$WORK/containerd.log" "$RECORD/runtime-log"
}

# Makes the ClusterConfiguration of the scenario that of the cluster.
store_config() {
  patch_object "$SYSTEM/configmaps/kubeadm-config" \
    "$(jq -Rs '{data: {ClusterConfiguration: (split("---\n")[] | select(startswith("kind: ClusterConfiguration")))}}' "$CONFIG")"
}

DENIABLE='configmaps secrets nodes roles clusterrolebindings deployments daemonsets'

# Creates the users for `deny` in advance, because permissions take a moment to apply.
create_restricted_users() {
  jq -n --arg all "$DENIABLE" '
    ["pods", "rolebindings", "clusterroles", "serviceaccounts", "services", "jobs"] as $others
    | ($all / " ") as $all | $all[] as $denied | {read: [], write: ["get", "list", "watch"]} | to_entries[] | "no-\(.key)-\($denied)" as $name
    | {apiVersion: "rbac.authorization.k8s.io/v1", metadata: {$name}} + (
      {kind: "ClusterRole", rules: [{apiGroups: ["*"], resources: ($all - [$denied] + $others), verbs: ["*"]},
        {apiGroups: ["*"], resources: [$denied], verbs: (.value + ["bind", "escalate"])}]},
      {kind: "ClusterRoleBinding", roleRef: {kind: "ClusterRole", $name}, subjects: [{kind: "User", $name}]})' |
    kubectl --kubeconfig /etc/kubernetes/super-admin.conf create --validate=false -f -
}

# deny read|write RESOURCE: for the user of /srv/user.conf.
deny() {
  sed "s/^  user:\$/&\n    as: no-$1-$2/" /etc/kubernetes/super-admin.conf >/srv/user.conf
}
