# shellcheck shell=sh
# Kills the container's process; the kubelet then starts a new container.
# `$1`: what find_container.sh has printed; `$2`: `kill` to send SIGKILL.
set -eu
case $1 in
  service:*) pid=${1#*:} ;;
  *) pid=$(crictl inspect --output go-template --template '{{.info.pid}}' "$1" 2>/dev/null) ;;
esac
[ "${pid:-0}" -gt 1 ] || { echo "crictl does not say which process container $1 is"; exit 1; }
case $2 in kill) kill -KILL "$pid" ;; *) kill -TERM "$pid" ;; esac
