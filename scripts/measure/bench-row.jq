# jq -s: the events of one run of joinder to one row of scripts/bench.
# $began: when the command started, in seconds since the epoch. $ticks: the machine's processor time, of which $hertz make a second.
# $processes: lines of process id, its ticks so far, and joinder's peak memory in KiB.
def seconds_since_epoch: capture("(?<whole>[^.]*)(?<fraction>\\.[0-9]+)?Z") | (.whole + "Z" | fromdate) + ("0" + .fraction | tonumber);

[$processes | splits("\n") | select(. != "") | split(" ") | map(tonumber)] as $samples
| {
    $tool,
    ready: ((first(.[] | select(.type == "worked" and .work == "ready")).wall | seconds_since_epoch) - $began),
    cpu: ($ticks / $hertz),
    own_percent: ($samples | group_by(.[0]) | map(last[1]) | add | if . and $ticks > 0 then . / $ticks * 100 else null end),
    own_mib: ($samples | last[2] | if . then . / 1024 else null end)
  }
