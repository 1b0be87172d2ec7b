# shellcheck shell=sh
# Prints a line if a write fails for lack of space.
# `$1`: where the disk is mounted.
dd if=/dev/zero of="$1/failed-write" bs=4096 count=16 2>&1 | grep -q 'No space left' && echo 'a write fails with "No space left on device"'
