# shellcheck shell=sh
# Prints the path under which the engine's archives include a file or folder; stages what they cannot include.
set -eu
from=$1 stage=$2
[ -e "$from" ] || { echo "there is no $from"; exit 1; }
[ -f "$from" ] || [ -d "$from" ] || { echo "$from is neither a file nor a directory"; exit 1; }
real=$(readlink -f -- "$from")
kind=$(stat -f -c %T -- "$real")
case $real/ in /etc/kubernetes/* | /var/lib/etcd/*) [ ! -e /kind/disks ] || kind=disk ;; esac
case $kind in
disk | tmpfs | ramfs | proc | sysfs | cgroup*)
  # shellcheck disable=SC2174 # only the last directory is private
  mkdir -p -m 700 -- "$stage"
  cp -RP --preserve=mode,timestamps,links -- "$real" "$stage/" 2>&1 || { rm -rf -- "$stage"; exit 1; }
  echo "$stage/$(basename -- "$real")" ;;
*) echo "$real" ;;
esac
