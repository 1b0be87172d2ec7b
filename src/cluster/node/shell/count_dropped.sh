# shellcheck shell=sh
# Prints how many IP packets the packet filter `$1` has dropped.
nft list table inet "$1" |
awk '{ for (i = 1; i < NF; i++) if ($i == "packets") n += $(i + 1) } END { print n + 0 }'
