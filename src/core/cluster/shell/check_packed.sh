# shellcheck shell=sh
# Fails if a node has not packed its files into the folder `$1`.
[ -e "$1/node.tar" ] || { echo "cannot pack its files: $(tail -n 3 "$1/log")"; exit 1; }
