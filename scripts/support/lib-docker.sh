# shellcheck shell=sh
# For machines that cannot compile joinder, such as a Mac: POSIX sh, and no GNU tools. Sourced in the repository's root, not run.

RUST_MINOR=$(sed -n 's/^rust-version = "1\.\([0-9]*\).*/\1/p' Cargo.toml)

can_compile() {
  [ "$(uname -s)" = Linux ] || return 1
  installed_minor=$(PATH=$PATH:${HOME:-/root}/.cargo/bin rustc --version 2>/dev/null | sed -n 's/^rustc 1\.\([0-9]*\).*/\1/p')
  [ "${installed_minor:-0}" -ge "$RUST_MINOR" ]
}

require_docker() {
  if ! command -v docker >/dev/null; then
    echo "error: Docker is missing: https://docs.docker.com/get-started/get-docker/" >&2
    exit 4
  fi
  if ! docker version >/dev/null; then
    echo "error: Docker does not respond: start it. On Linux, also be a member of the group docker" >&2
    exit 4
  fi
}

# build_in_docker STAGE: builds that stage of the Dockerfile, and selects it for scripts/joinder-in-docker.
build_in_docker() {
  require_docker
  # With this registry in its name, no stranger's image can be pulled in its place.
  export JOINDER_IMAGE="localhost/joinder:$1"
  echo "building $JOINDER_IMAGE from the Dockerfile" >&2
  if ! docker build --force-rm --target "$1" --tag "$JOINDER_IMAGE" ${RUST_IMAGE:+--build-arg "RUST_IMAGE=$RUST_IMAGE"} . >&2; then
    echo "error: cannot build the image; see above. If Docker cannot pull Rust's image, name a copy in RUST_IMAGE" >&2
    exit 4
  fi
}
