# shellcheck shell=sh
# Mounts a file system that is smaller than etcd's first log segment, which is 64 MB.
# `$1`: when the fault was injected; `$2`: etcd's data directory.
set -eu
dir=$2
[ -z "$(ls -A "$dir" 2>/dev/null)" ] || { echo "etcd has its data already, on the disk that all nodes share"; exit 3; }
# shellcheck disable=SC2174 # only the last directory is private
mkdir -p -m 700 "$dir"
mount -t tmpfs -o size=16m,mode=0700 joinder-full "$dir" 2>&1
