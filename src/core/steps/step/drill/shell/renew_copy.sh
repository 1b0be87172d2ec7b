# shellcheck shell=sh
# In a private mount namespace: lets kubeadm renew a copy of the node's certificates, which ends with that namespace.
# `$1`: the certificates' directory; `$2`: a script that prints them.
set -eu
copy=/run/joinder-drill
mkdir -p $copy
mount -t tmpfs -o mode=700 joinder $copy
mkdir $copy/kubernetes
# kubeadm would write through a symbolic link. One that leads nowhere is left out.
cp -RL "$1" $copy/pki 2>/dev/null || [ -d $copy/pki ]
cp -RL /etc/kubernetes/*.conf $copy/kubernetes 2>/dev/null || true

# kubeadm rewrites the kubeconfigs in /etc/kubernetes, whatever --cert-dir says.
mount --bind $copy/kubernetes /etc/kubernetes
mkdir -p "$1"
mount --bind $copy/pki "$1"

if ! output=$(kubeadm certs renew all --cert-dir "$1" 2>&1); then
  echo "kubeadm: $(echo "$output" | grep -v '^To see the stack trace' | tail -n 1)"
  exit 1
fi
sh -c "$2" joinder "$1"
