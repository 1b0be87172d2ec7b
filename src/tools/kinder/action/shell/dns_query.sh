# shellcheck shell=bash
# Sends a DNS query for the Service `kubernetes`, and prints the response code and the number of answers.
# Only bash has `/dev/udp`. `dd` sends it as one packet; bash would split it at the byte that is a line feed.
# `$1`: the pod's address.
exec 3<>"/dev/udp/$1/5353"
printf '\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x0akubernetes\x07default\x03svc\x07cluster\x05local\x00\x00\x01\x00\x01' | dd obs=512 status=none >&3
answer=$(timeout 5 dd bs=512 count=1 <&3 2>/dev/null | od -An -v -tx1 | tr -d ' \n')
echo "code ${answer:7:1} records $((16#0${answer:12:4}))"
