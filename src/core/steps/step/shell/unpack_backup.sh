# shellcheck shell=sh
# Writes the data of the backup into a new folder, with the program in etcd's image. A backup contains the cluster's CA, because each
# namespace has it in a `ConfigMap`.
#
# Kubernetes' images of etcd up to 3.5.21 and 3.6.4 have no `etcdutl`. In 3.5 `etcdctl` can restore too; in 3.6 only the node's own `etcdutl` can.
set -eu
backup=$1 new=$2 held=$3 root=$4 ca=$5
shift 5
image=$(cat /etc/kubernetes/manifests/etcd.yaml "$held/etcd.yaml" 2>/dev/null | sed -n 's/^ *image: //p')
[ -e "$root/usr" ] || { mkdir -p "$root" && ctr -n k8s.io images mount "$image" "$root"; } >/dev/null
bin=$root/usr/local/bin
if [ -x "$bin/etcdutl" ]; then program=$bin/etcdutl
elif "$bin/etcdctl" version 2>/dev/null | grep -q '^etcdctl version: 3\.5\.'; then program=$bin/etcdctl
elif ! program=$(command -v etcdutl); then
  echo "Error: the image $image has no etcdutl: copy the one of its release of etcd to /usr/local/bin in the node"; exit 1
fi
rm -rf "$new"
"$program" snapshot restore "$backup" --data-dir "$new" "$@" 2>&1
grep -aqF -- "$(sed -n 5p "$ca")" "$backup" || { echo "Error: the backup is of another cluster: it does not contain $ca"; exit 1; }
