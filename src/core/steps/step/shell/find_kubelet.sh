# shellcheck shell=sh
# The kubelet's main PID if it is active, else nothing.
[ "$(systemctl show -p ActiveState --value kubelet)" = active ] || exit 0
pid=$(systemctl show -p MainPID --value kubelet); [ "$pid" = 0 ] || echo "$pid"
