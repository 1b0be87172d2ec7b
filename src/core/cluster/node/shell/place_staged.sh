# shellcheck shell=sh
# Moves what was staged to its target, by the rules of `docker cp`: into an existing folder; otherwise the path is the new name, and
# its parent folder must exist.
set -eu
stage=$1 name=$2 to=$3
trap 'rm -rf -- "$stage"' EXIT
if [ ! -d "$to" ]; then
  case $to in */) [ -d "$stage/$name" ] || { echo "there is no directory $to"; exit 1; };; esac
  parent=$(dirname -- "$to")
  [ -d "$parent" ] || { echo "there is no directory $parent"; exit 1; }
fi
cp -RP --preserve=mode,timestamps,links -- "$stage/$name" "$to" 2>&1
