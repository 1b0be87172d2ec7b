#!/bin/sh
# Asks for joinder's binary unless the pod has it, and runs it: pod serve DIRECTORY
set -e
binary=$3/joinder

if [ ! -x "$binary" ]; then
  printf '{"type":"needs-binary","architecture":"%s"}\n' "$(uname -m)"
  read -r size
  partial=$(mktemp "$binary.XXXXXX")
  trap 'rm -f "$partial"' EXIT

  # Nothing follows the binary until it has greeted, so `head` cannot read too much.
  head -c "$size" >"$partial"
  [ "$(wc -c <"$partial")" -eq "$size" ]
  chmod 755 "$partial"
  mv "$partial" "$binary"
fi
exec "$binary" "$@"
