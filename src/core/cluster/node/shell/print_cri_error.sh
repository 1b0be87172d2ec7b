# shellcheck shell=sh
# Prints why containerd could not load its CRI plugin.
journalctl --no-pager -b -o cat -u containerd -n 1 -g 'failed to load plugin.*cri' 2>/dev/null |
sed -n 's/.*error=//p'
