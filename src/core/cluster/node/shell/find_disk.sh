# shellcheck shell=sh
# Checks that a directory is on one of the node's own disks.
# `$1` is the script `disks`, and `$2` a folder.
# shellcheck disable=SC2016 # the backquotes belong to the message
[ -e "$1" ] || { echo 'the node has no disks of its own; create the cluster with `disks: true`'; exit 1; }
exec "$1" check "$2"
