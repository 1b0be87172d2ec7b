# shellcheck shell=sh
# Describes kubeadm's files, with tabs between the columns. `$1` is the directory of the certificates, and `$2` that of etcd's data.
pki=$1
etc=/etc/kubernetes

for file in "$etc"/admin.conf "$etc"/super-admin.conf "$etc"/*kubelet.conf "$etc"/controller-manager.conf "$etc"/scheduler.conf \
  "$etc"/manifests/* "$pki"/*.crt "$pki"/*.key "$pki"/*.pub "$pki"/etcd/*.crt "$pki"/etcd/*.key \
  /var/lib/kubelet/*config.yaml /var/lib/kubelet/kubeadm-flags.env; do
  [ -f "$file" ] || continue
  stat -L --printf 'file\t%n\t%04a\t%u:%g\t' "$file" && base64 -w0 "$file" && echo || exit
done

# The backups in `tmp` have a time in their names, and a reset keeps them unless it runs with `--cleanup-tmp-dir`.
find -H "$etc/" /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env -path "$etc/tmp" -prune -o -type f -printf 'size\t%p\t%s\n' 2>/dev/null
grep -rlsE --exclude-dir=tmp 'PRIVATE KEY|client-key-data' "$etc/" "$pki/" /var/lib/kubelet/pki/ | sed 's/^/private\t/'
[ ! -e "$2/member" ] || echo etcd-data
echo end
