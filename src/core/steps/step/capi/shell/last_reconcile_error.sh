# shellcheck shell=sh
# Prints the last error of a reconciliation among the last lines of the log `$1`.
tail -n 100 "$1" | sed -n 's/.*"Reconciler error" err="\(.*\)" controller=.*/\1/p' | tail -n 1
