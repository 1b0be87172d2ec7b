#!/bin/sh
# Waits until joinder has sent its binary, and runs it: pod supervise DIRECTORY
trap 'exit 143' TERM
seconds_left=86400
until [ -x "$3/joinder" ]; do
  [ $((seconds_left -= 1)) -gt 0 ] || exit 102
  sleep 1
done
exec "$3/joinder" "$@"
