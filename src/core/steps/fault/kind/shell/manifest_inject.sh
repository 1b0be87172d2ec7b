# shellcheck shell=sh
# Changes a manifest, which kubeadm may be about to write. An existing flag gets the new value; a new one is added at
# the end, because the last one counts.
# `$1`: the static pod; `$2`: the name of the backup files; `$3`: the image, or `$4`: the flag.
set -eu
of=/etc/kubernetes/manifests/$1.yaml kept=/etc/kubernetes/joinder-$1-$2
for other in /etc/kubernetes/joinder-"$1"-*.was; do
  [ ! -e "$other" ] || { echo "another fault has changed $of, and has not ended yet"; exit 5; }
done
n=0
until [ -s "$of" ]; do
  n=$((n + 1)); [ "$n" -lt 1000 ] || { echo "there is no $of: kubeadm has not written it within 20 s"; exit 3; }
  sleep 0.02
done
crictl ps -aq --name "^$1\$" >"$kept.before"
cp -p "$of" "$kept.was"
cp -p "$of" "$kept.now"
flag=${4%%=*}
if [ -n "$3" ]; then sed -i "s#^\( *image:\) .*#\1 $3#" "$kept.now"
elif grep -q "^ *- $flag=" "$of"; then sed -i "s#^\( *- \)$flag=.*#\1$4#" "$kept.now"
else
  last=$(grep -n '^ *- --' "$of" | tail -n 1 | cut -d: -f1)
  sed -i "${last:-1}s#^\( *- \)--.*#&\n\1$4#" "$kept.now"
fi
! cmp -s "$kept.was" "$kept.now" || { rm "$kept".*; echo "$of has no line for it, or has it already"; exit 4; }
cp -p "$kept.now" "$kept.new"
mv "$kept.new" "$of"
