# shellcheck shell=sh
# Links binaries of the directory `$1` into /usr/bin. The other arguments are their names.
set -eu
dir=$1; shift
for name in "$@"; do [ -x "$dir/$name" ] || { echo "$dir/$name is not there"; exit 1; }; ln -sf "$dir/$name" "/usr/bin/$name"; done
