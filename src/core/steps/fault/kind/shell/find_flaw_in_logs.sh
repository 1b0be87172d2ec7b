# shellcheck shell=sh
# Prints the last log line since `$1` (containerd's timestamp) in which etcd or an API server reports the flaw `$2`.
# Quotes within the error are removed first, so that the next quote ends it.
cat /var/log/pods/kube-system_etcd-*/etcd/*.log /var/log/pods/kube-system_kube-apiserver-*/kube-apiserver/*.log 2>/dev/null |
awk -v since="$1" '$1 > since { gsub(/\\"/, ""); print }' | grep -oE "(x509|tls): [^\"]*($2)[^\"\\]*" | tail -n 1
