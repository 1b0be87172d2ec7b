# shellcheck shell=sh
# Removes the files that fill the disk.
# `$1`: where the disk is mounted.
rm -f "$1/filler" "$1/rest" "$1/failed-write"; sync --file-system "$1"
