# shellcheck shell=bash
# For the verifiers that use the guest (scripts/support/guest/README.md). Sourced after lib-verify.sh, not run.

export GUEST=$ROOT/_artifacts/guest
declare -A GUEST_RELEASES=(["Docker 26"]=trixie ["Docker 28"]=forky ["Podman 5"]=trixie)
# settings that people have; the second one is the default since Docker 29
declare -A GUEST_SETTINGS=(
  ["Docker 26"]='{"init": true}'
  ["Docker 28"]='{"features": {"containerd-snapshotter": true}, "registry-mirrors": ["http://'$STAND_IN_REGISTRY'"]}'
)
# With these variables, joinder in the guest uses what `serve_stand_ins` serves.
export WITH_STAND_INS="JOINDER_IMAGES=/host/stand-ins/images.txt JOINDER_RELEASES=/host/stand-ins/releases"

run() { scripts/support/guest/run "$@"; }

# The guest stops when the calling shell ends.
boot_guest() { # ENGINE
  trap 'scripts/support/guest/stop' EXIT
  export DEBIAN=${GUEST_RELEASES[$1]}
  step quiet "build the guest" "" scripts/support/guest/build
  install "$JOINDER" "$GUEST/share/joinder"
  scripts/support/guest/start
  run 'id user >/dev/null 2>&1 || useradd --create-home --groups docker user; sysctl -q fs.inotify.max_user_instances=2048'

  if [[ $1 = Podman* ]]; then
    # joinder must find Podman's socket without help; Docker leaves packets between containers forbidden
    run 'systemctl stop docker.socket docker; rm -f /run/docker.sock; iptables -P FORWARD ACCEPT; systemctl start podman.socket'
  else
    run "mkdir -p /etc/docker && echo '${GUEST_SETTINGS[$1]}' >/etc/docker/daemon.json && systemctl restart docker"
  fi
}

make_stand_ins() {
  [ -f "$GUEST/share/stand-ins/images.txt" ] || scripts/support/stand-ins "$GUEST/share/stand-ins" "$(default_version KUBERNETES)"
}

# Starts a registry on the guest's loopback.
serve_stand_ins() {
  install_registry
  install "$(command -v docker-registry)" "$GUEST/share/"
  registry_config /host/stand-ins/registry "$STAND_IN_REGISTRY" >"$GUEST/share/registry.yaml"
  run systemd-run --quiet /host/docker-registry serve /host/registry.yaml
}
