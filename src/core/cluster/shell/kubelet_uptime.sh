# shellcheck shell=sh
# Prints when the kubelet was started, and what time it is, in seconds since 1970.
since=$(systemctl show kubelet -P ActiveEnterTimestamp --timestamp=unix); echo "${since#@} $(date +%s)"
