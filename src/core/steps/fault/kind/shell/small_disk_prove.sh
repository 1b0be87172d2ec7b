# shellcheck shell=sh
# Prints a line if etcd has logged a lack of space since `$1`. Older lines may be from an earlier fault.
# `$1`: when the fault was injected; `$2`: etcd's data directory.
cat /var/log/pods/kube-system_etcd-*/etcd/*.log | awk -v since="$1" '$1 > since' | grep -q 'no space left on device' &&
echo 'etcd logs that no space is left'
