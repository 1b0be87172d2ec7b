# shellcheck shell=sh
# Uploads the certificates with the key `$2` unless they are there.
# Uploaded certificates expire after two hours. Only kubeadm's configuration shows which key they were encrypted with.
# `$1`: the kubeconfig; `$3`: kubeadm's configuration.
grep -qs "certificateKey: .*$2" "$3" && kubectl --kubeconfig "$1" -n kube-system get secret kubeadm-certs >/dev/null 2>&1 && exit 0
kubeadm init phase upload-certs --kubeconfig "$1" --upload-certs --certificate-key "$2" 2>&1
