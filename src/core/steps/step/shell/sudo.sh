#!/bin/sh
# Comes first on the PATH of a task's command. sudo drops the variables that keep Ansible, kubectl and Helm on the test cluster.
PATH=$(printf %s "$PATH" | tr : '\n' | grep -vFx "${0%/*}" | paste -sd : -)

for argument; do
  case $argument in
    -*) ;;
    # A rule in sudoers for only the engine's client does not allow variables.
    docker | podman | */docker | */podman) break ;;
    *) exec sudo --preserve-env=ANSIBLE_INVENTORY,ANSIBLE_VARS_PLUGINS,KUBECONFIG "$@" ;;
  esac
done
exec sudo "$@"
