# shellcheck shell=sh
# Prints a line if a container was created with the change, or if the kubelet has tried to pull the image.
# `$1`: the static pod; `$2`: the name of the backup files; `$3`: the image, or `$4`: the flag.
kept=/etc/kubernetes/joinder-$1-$2 new=$3$4
for id in $(crictl ps -aq --name "^$1\$"); do
  ! grep -qxF "$id" "$kept.before" || continue
  ! crictl inspect "$id" | grep -qF -- "\"$new\"" || { echo "a container of $1 was created with $new"; exit 0; }
done
# containerd logs the beginning of a pull. The kubelet only logs its end, which takes minutes if no name server responds.
! journalctl --since "@$(stat -c %Z "$kept.was")" -u kubelet -u containerd -o cat | grep -F -- "$new" |
  grep -qE 'PullImage|ErrImage|ImagePullBackOff|Failed to pull' || echo "the kubelet has tried to pull image $new"
