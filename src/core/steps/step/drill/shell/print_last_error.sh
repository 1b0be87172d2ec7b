# shellcheck shell=sh
# Prints the last error of the component `$1`, without klog's header. One that exits when it leads has logged the reason in its previous
# container, before the line that each exit of a leader has. What it has logged before it acquired its Lease is over.
for container in $(crictl ps --all --name "^$1\$" -q | head -n 2 | tac); do
  crictl logs --tail 200 "$container" 2>&1
done | sed -n '/leaderelection lost/d; s/.*uccessfully acquired lease.*//p; s/^[EF][0-9]\{4\} [^]]*] //p' | tail -n 1
