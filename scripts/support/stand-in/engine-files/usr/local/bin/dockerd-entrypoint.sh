#!/bin/sh
# Stands in for the entry point of docker:dind, as far as joinder's pod template uses it.
set -eu

if [ "${1:-}" != dockerd ]; then
  echo "error: the first argument must be dockerd. With a flag or nothing, the real image opens its API on TCP" >&2
  exit 1
fi

# A container that restarts may still have the PID file.
rm -f /run/docker.pid
exec dind docker-init -- "$@"
