#!/bin/sh
# Prints a new public key, and its private key from the second line on. The node keeps neither.
set -eu
directory=$(mktemp -d)
trap 'rm -r "$directory"' EXIT
ssh-keygen -q -t ed25519 -N '' -C joinder -f "$directory/key"
cat "$directory/key.pub" "$directory/key"
