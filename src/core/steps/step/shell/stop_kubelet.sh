# shellcheck shell=sh
# Restarts the kubelet; after a kill, systemd restarts it.
# `$2`: `kill` to send SIGKILL.
case $2 in kill) systemctl kill -s KILL kubelet ;; *) systemctl restart kubelet ;; esac
