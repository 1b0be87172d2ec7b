# shellcheck shell=sh
# Prints `FILE BASE64` for each certificate, and for the hash of each key.
# `$1`: the certificates' directory.
cd "$1" || exit
for file in *.crt etcd/*.crt; do
  [ ! -e "$file" ] || echo "$file $(base64 -w0 "$file")"
done
for file in *.key etcd/*.key; do
  [ ! -e "$file" ] || echo "$file $(sha256sum "$file" | cut -c1-16)"
done

cd /etc/kubernetes || exit
for file in *.conf; do
  echo "$file $(sed -n 's#^.*client-certificate-data[": ]*\([[:alnum:]+/=]*\).*#\1#p' "$file" | head -n 1)"
done
