#!/bin/sh
# Admits the line `$1` of authorized_keys for all users, and prints the node's public host key.
set -eu
host_key=/etc/ssh/ssh_host_ed25519_key
[ -e $host_key ] || ssh-keygen -q -t ed25519 -N '' -f $host_key
echo "$1" >/etc/ssh/joinder_keys
chmod 644 /etc/ssh/joinder_keys
rm -f /run/nologin
systemctl --quiet enable --now ssh.service >&2
cat $host_key.pub
