# shellcheck shell=sh
# Imports the image archives in the directory `$1`.
# Images of a release have the architecture in their names; they also get a name without it. Only the node's platform is imported, because
# images out of kind's nodes list others without their content.
set -eu
imported=$1/imported
list_images() { ctr -n k8s.io images ls | awk '{print $1, $3}' | sort; }

# A repeated upgrade has nothing to import, unless an archive has changed or an image is gone.
if [ -s "$imported" ] && [ -z "$(find "$1" -name '*.tar' -cnewer "$imported")" ] && [ -z "$(list_images | comm -23 "$imported" -)" ]; then
  exit 0
fi

arch=$(case $(uname -m) in x86_64) echo amd64 ;; aarch64) echo arm64 ;; esac)
for tar in "$1"/*.tar; do
  [ -e "$tar" ] || { echo "there is no image in $1"; exit 1; }
  ctr -n k8s.io images import --local "$tar" 2>&1 || ctr -n k8s.io images import "$tar" 2>&1
done
ctr -n k8s.io images ls -q | grep -- "-$arch:" | while read -r name; do
  ctr -n k8s.io images tag --force "$name" "$(echo "$name" | sed "s/-$arch:/:/")" >/dev/null
done
# the directory may be a read-only volume
list_images >"$imported" || true
