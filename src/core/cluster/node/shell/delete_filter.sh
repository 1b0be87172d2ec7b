# shellcheck shell=sh
# Deletes the tables of the packet filter `$1`, if they exist.
command -v nft >/dev/null || exit 0
tables=$(nft list tables) || exit
echo "$tables" | sed -n "s/^table .* $1\$/delete &/p" | nft -f - 2>&1
