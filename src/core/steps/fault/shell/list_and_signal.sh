# shellcheck shell=sh
# Prints each process named `$1` with its state, as in `12 S`, and sends it the signal `$2` if given. Zombies count as ended.
for dir in /proc/[0-9]*; do
  { read -r name <"$dir/comm" && read -r stat <"$dir/stat"; } 2>/dev/null || continue
  [ "$name" = "$1" ] || continue
  pid=${dir#/proc/}
  state=${stat##*) }
  state=${state%% *}
  [ "$state" != Z ] || continue
  [ -z "$2" ] || kill -s "$2" "$pid" 2>/dev/null || continue
  echo "$pid $state"
done
