#!/bin/sh
# Comes first on an installer's PATH as ssh, scp and sftp, so that they know the nodes. A later -F of the caller wins.
PATH=$(printf %s "$PATH" | tr : '\n' | grep -vFx "${0%/*}" | paste -sd : -)
exec "${0##*/}" -F "${0%/*}/../ssh_config" "$@"
