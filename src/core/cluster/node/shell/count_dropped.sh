# shellcheck shell=sh
# Prints how many packets the packet filter `$1` has dropped. It need not have a table for ARP.
{ nft list table inet "$1"; nft list table arp "$1" 2>/dev/null; } |
awk '{ for (i = 1; i < NF; i++) if ($i == "packets") n += $(i + 1) } END { print n + 0 }'
