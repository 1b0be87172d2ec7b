# shellcheck shell=sh
# Unmounts the file system. etcd's open files are released when its process ends.
# `$1`: when the fault was injected; `$2`: etcd's data directory.
grep -q '^joinder-full ' /proc/mounts || exit 0
umount -l "$2" 2>&1
