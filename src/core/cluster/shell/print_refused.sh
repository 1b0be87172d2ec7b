# shellcheck shell=sh
# Prints the subnets of pods and Services, the addresses that an offline node was refused as `ADDRESS . PORT`, and the refused names.
for family in ip ip6; do
  nft list table $family joinder-cluster-subnets 2>/dev/null | grep -oE '[0-9a-f.:]+/[0-9]+'
  nft list set $family joinder-offline refused 2>/dev/null | grep -oE '[0-9a-f.:]+ \. [0-9]+'
done
journalctl --quiet --identifier joinder-name-server --output cat --lines 200
