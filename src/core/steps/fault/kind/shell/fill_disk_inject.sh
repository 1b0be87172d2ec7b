# shellcheck shell=sh
# Fills a disk. `fallocate` takes no space on the machine, but may leave some blocks.
# `$1`: where the disk is mounted.
fallocate --length "$(df --output=avail --block-size=1 "$1" | tail -n 1)" "$1/filler" 2>/dev/null
dd if=/dev/zero of="$1/rest" bs=4096 count=16384 2>&1 | grep -q 'No space left' || { echo 'the disk still has space'; exit 1; }
