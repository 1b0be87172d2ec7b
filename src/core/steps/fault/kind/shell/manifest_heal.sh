# shellcheck shell=sh
# Restores the manifest, unless something else has changed it since.
# `$1`: the static pod; `$2`: the name of the backup files; `$3`: the image, or `$4`: the flag.
of=/etc/kubernetes/manifests/$1.yaml kept=/etc/kubernetes/joinder-$1-$2
if [ -e "$kept.was" ]; then
  if cmp -s "$of" "$kept.now"; then mv "$kept.was" "$of"; fi
fi
rm -f "$kept".*
