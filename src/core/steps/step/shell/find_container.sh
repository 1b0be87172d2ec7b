# shellcheck shell=sh
# The running container with this name, if any.
# `$1`: the name.
# An external etcd is a service instead, which is printed as `service:PID`.
pid=$(systemctl show -p MainPID --value "$1")
[ "${pid:-0}" = 0 ] || { echo "service:$pid"; exit; }
crictl ps --state running --name "^$1\$" -q 2>/dev/null | head -n 1
