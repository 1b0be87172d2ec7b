# shellcheck shell=sh
# Only one fault at a time may change a certificate; the file `$1` exists as long as one does.
(set -C; : >"$1") 2>/dev/null || { echo "another fault has changed this certificate, and has not ended yet"; exit 5; }
