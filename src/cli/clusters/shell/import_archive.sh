# shellcheck shell=sh
# Imports the image archive `$1` into containerd, and removes it.
# containerd 2 needs `--local` to unpack with the node's snapshotter, and containerd 1.6 does not know that flag.
trap 'rm -f "$1"' EXIT
ctr -n k8s.io images import --local "$1" >/dev/null 2>&1 || CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=1 ctr -n k8s.io images import "$1" 2>&1
