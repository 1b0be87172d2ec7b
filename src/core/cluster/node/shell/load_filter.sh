# shellcheck shell=sh
# Loads a packet filter into nftables, in place of an earlier one with its name. Prints a line for each thing that limits its effect.
# `$1`: its name; `$2`: its chains for IP; `$3`: its chain for ARP, if any; `$4`: the MAC address that other nodes' filters expect of this node.
command -v nft >/dev/null || { echo "there is no nft in this image"; exit 3; }

load_table() { # FAMILY NAME CHAINS
  printf 'add table %s\ndelete table %s\ntable %s {\n%s}\n' "$1 $2" "$1 $2" "$1 $2" "$3" | nft -f - 2>&1
}

load_table inet "$1" "$2" || exit
[ -z "$3" ] || load_table arp "$1" "$3" >/dev/null ||
  echo "the kernel cannot filter ARP (CONFIG_NF_TABLES_ARP), so a virtual IP may resolve to a node on the other side"
grep -qsx "$4" /sys/class/net/*/address ||
  echo "the node's MAC address is not $4, so the packets of its pods and virtual IPs still arrive; create the cluster again"
