#!/bin/sh
# runc calls this for each container of a pod, which gets the node's product id in place of the machine's.
set -eu
PATH=/usr/sbin:/usr/bin
root=$(jq --raw-output .bundle)/rootfs
id=/sys/class/dmi/id/product_uuid

cp /kind/product_uuid "$root/"
[ ! -e $id ] || mount --bind --read-only "$root/product_uuid" "$root$id"
