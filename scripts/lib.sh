# shellcheck shell=bash
# What several scripts share: where they stand, how they speak, how they reach the container engine. Sourced, not run.

if [ "$(uname -s)" != Linux ]; then
  echo "error: $0 needs Linux. Here, only scripts/quickstart, and scripts/test without --ci or --all, work through Docker" >&2
  exit 1
fi

ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cd "$ROOT"
LOGS=$ROOT/_artifacts/logs
LOG_PREFIX=${0##*/}
mkdir -p "$LOGS"

# rustup and Go's archive install where a CI job or sudo does not look; an ordinary user has no sbin
PATH=$PATH:${HOME:-/root}/.cargo/bin:/usr/local/go/bin:/usr/local/sbin:/usr/sbin:/sbin

# rustc's allocator is faster with huge pages
export MALLOC_CONF=${MALLOC_CONF:-thp:always,metadata_thp:always}

# seconds count from the first script's start, also in the ones that it calls
export JOINDER_SCRIPTS_BEGAN=${JOINDER_SCRIPTS_BEGAN:-$EPOCHSECONDS}

say() { printf '%4ds  %s\n' $((EPOCHSECONDS - JOINDER_SCRIPTS_BEGAN)) "$*" >&2; }
fail() { printf 'error: %s\n' "$*" >&2; exit 1; }

# step quiet|shown NAME HINT COMMAND...: output to a log, with `shown` (and in CI) to the terminal too.
# On failure: the log's last lines, the hint, exit 1.
step() {
  local view=$1 name=$2 hint=$3 began=$EPOCHSECONDS code log; shift 3
  log=$LOGS/$LOG_PREFIX-${name// /-}.log
  [ -z "${CI:-}" ] || view=shown
  say "$name (log: ${log#"$ROOT/"})"
  # the command stands in no condition: there bash would ignore its set -e
  set +e
  if [ "$view" = shown ]; then
    # -i: after Ctrl-C what the command cleans up is still shown
    (set -e; "$@") </dev/null 2>&1 | tee -i "$log"; code=${PIPESTATUS[0]}
  else
    (set -e; "$@") </dev/null >"$log" 2>&1; code=$?
  fi
  set -e
  if [ "$code" = 0 ]; then say "$name: done in $((EPOCHSECONDS - began))s"; return; fi
  [ "$view" = shown ] || { printf -- '--- last lines of %s\n' "$log"; tail -n 30 "$log"; printf -- '---\n'; } >&2
  say "$name: FAILED after $((EPOCHSECONDS - began))s, exit code $code"
  fail "$name failed; all of its output: $log. $hint"
}

# manifest KEY: a text in Cargo.toml, such as the version
manifest() { sed -n "s/^$1 = \"\(.*\)\"$/\1/p" "$ROOT/Cargo.toml" | sed -n 1p; }

# json_text KEY FILE: without jq, which may not be installed yet
json_text() { sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p" "$2" 2>/dev/null || true; }

# The engine that joinder takes (src/core/containers/engine/docker/endpoint.rs): DOCKER_HOST, else that of Docker's context, else a usual socket.
engine_address() {
  local config=${DOCKER_CONFIG:-${HOME:-/root}/.docker} context address
  context=${DOCKER_CONTEXT:-$(json_text currentContext "$config/config.json")}

  if [ -n "${DOCKER_HOST:-}" ]; then
    echo "$DOCKER_HOST"
  elif [ "${context:-default}" != default ]; then
    address=$(json_text Host "$config/contexts/meta/$(printf %s "$context" | sha256sum | cut -d' ' -f1)/meta.json")
    echo "${address:-the missing context $context}"
  elif [ ! -e /var/run/docker.sock ] && [ -e /run/podman/podman.sock ]; then
    echo unix:///run/podman/podman.sock
  else
    echo unix:///var/run/docker.sock
  fi
}

# By its API, since a `docker` in PATH may be a client of something else.
SOCKET=$(engine_address)
engine() { curl -sS --fail --max-time 20 --noproxy '*' --unix-socket "${SOCKET#unix://}" "http://engine$1"; }
engine_answers() { [ "$(engine /_ping 2>/dev/null)" = OK ]; }

# install_tool NAME VERSION PROGRAM [GO_PACKAGE]: a program that Debian does not have, from a crate of this name or from a Go package.
# Compiling it takes minutes, so conda-forge's build is preferred.
install_tool() {
  local dir=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/joinder/tools/$1-$2
  PATH=$dir/bin:$PATH
  if [[ $("$3" --version 2>/dev/null | sed -n 1p) =~ (^|[ v])"$2"$ ]]; then return; fi
  if micromamba create --quiet --yes --prefix "$dir" --override-channels --channel conda-forge "$1=$2" 2>/dev/null; then return; fi

  if [ -n "${4:-}" ]; then
    command -v go >/dev/null || fail "$3 $2 is missing: install it, or Go or micromamba, with which this script gets it"
    GOBIN=$dir/bin go install "$4@v$2"
  else
    CARGO_PROFILE_RELEASE_OPT_LEVEL=0 CARGO_PROFILE_RELEASE_LTO=off cargo install --locked "$1@$2"
  fi
}

# The crate etcd-client needs protoc, with its own google/protobuf/*.proto. protox can take its place, and installing that needs no root.
provide_protoc() {
  local version=0.10.0 dir
  if "${PROTOC:-protoc}" -o /dev/null google/protobuf/descriptor.proto 2>/dev/null; then return; fi

  dir=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/joinder/tools/protox-$version
  export PROTOC=$dir/bin/protox
  [ -x "$PROTOC" ] || cargo install --locked --debug --features bin --root "$dir" "protox@$version"
}

# build_joinder: builds the program; joinder_path says where it is (.cargo/config.toml adds the host's triple, CARGO_TARGET_DIR may too).
build_joinder() {
  local told=$LOGS/joinder.json
  provide_protoc
  cargo build --release --locked --message-format=json-render-diagnostics >"$told.new"
  mv "$told.new" "$told"
}
joinder_path() { jq -r 'select(.reason == "compiler-artifact" and .target.name == "joinder") | .executable // empty' "$LOGS/joinder.json"; }

# default_version KUBERNETES|ETCD: what `joinder build node-image` builds
default_version() { sed -n "s/^pub const $1: &str = \"\(.*\)\";$/\1/p" "$ROOT/src/core/containers/image/default_versions.rs"; }

has_image() { engine "/images/$1/json" >/dev/null 2>&1; }

# The node image that joinder pulls when none was built here. It also takes etcd from it.
published_node_image() {
  local version; version=$(default_version KUBERNETES)
  # the list may be in UTF-16
  tr -d '\0\376\377' <"${JOINDER_IMAGES:-images/kindest-node}" | sed 's/#.*//' | grep -oE "[[:alnum:]][[:graph:]]*:${version%.*}\.[[:graph:]]+" | sort -V | tail -n 1
}

# find_or_pull_image node|etcd: fails if the first run would have to build its image
find_or_pull_image() {
  local tag published log=$LOGS/$LOG_PREFIX-pull.log
  if [ "$1" = node ]; then tag=$(default_version KUBERNETES)-etcd; else tag=v; fi
  if has_image "joinder/$1:$tag$(default_version ETCD)"; then return; fi

  published=$(published_node_image) ||
    fail "${JOINDER_IMAGES:-images/kindest-node} lists no node image with the minor version of $(default_version KUBERNETES): correct it, or unset JOINDER_IMAGES"
  if has_image "$published" || has_image "${published%@*}"; then return; fi
  say "pull ${published%@*} (log: ${log#"$ROOT/"})"
  if pull_image "$published" >"$log" 2>&1 && has_image "$published"; then return; fi

  say "the pull has failed: $(tail -n 1 "$log")"
  if grep -qiE 'unauthorized|no basic auth|toomanyrequests|rate limit' "$log"; then
    say "the registry wants a login: run docker login, then this script again"
  fi
  return 1
}

# Only Docker's client knows the credentials of `docker login`. Podman's users may not have it.
pull_image() { # IMAGE
  if command -v docker >/dev/null; then
    DOCKER_CONTEXT='' docker --host "$SOCKET" pull "$1"
  else
    curl -sS --noproxy '*' --unix-socket "${SOCKET#unix://}" -X POST "http://engine/images/create?fromImage=$1"
  fi
}

# kind and old releases have no --offline: their nodes forward DNS queries, and route Service addresses to the host until kube-proxy runs.
# This rule stops all that leaves joinder's range of subnets. Call `release_traffic` at the script's exit.
TRAFFIC_RULE=(DOCKER-USER -s 10.213.0.0/16 -i br-+ '!' -o br-+ -m comment --comment "joinder-script-$$" -j REJECT)
keep_traffic_in() {
  iptables --insert "${TRAFFIC_RULE[@]}" 2>/dev/null || say "warning: without root and iptables, these clusters can reach your network"
}
release_traffic() { iptables --delete "${TRAFFIC_RULE[@]}" 2>/dev/null || true; }

# apt_mirror NAME: the address in this machine's sources that ends with /NAME
# shellcheck disable=SC2016 # apt expands it
apt_mirror() { apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -E "/$1/?$" | sed -n 1p; }

debian_mirror() { apt_mirror debian || fail "apt has no Debian mirror here"; }

# Installs Debian's required packages into a new directory, as its container image has them. It needs root.
debian_root() { # RELEASE DIR [DEBOOTSTRAP_OPTION...]
  local mirror; mirror=$(debian_mirror)
  # all recent releases use the script of sid, also those whose names this debootstrap does not know
  unshare --mount debootstrap --variant=minbase "${@:3}" "$1" "$2" "$mirror" /usr/share/debootstrap/scripts/sid
}

debian_archive() { # RELEASE ARCHIVE [DEBOOTSTRAP_OPTION...]
  debian_root "$1" "$2.root" "${@:3}"
  tar -C "$2.root" --exclude '*.deb' --exclude './dev/*' --numeric-owner -cf "$2" .
  rm -rf "$2.root"
}

# Where the images of scripts/support/stand-ins are served, in a network namespace of their own or in the guest.
export STAND_IN_REGISTRY=127.0.0.1:5000

install_missing() { # PROGRAM PACKAGE
  command -v "$1" >/dev/null || step quiet "install $2" "" sh -c "apt-get update && apt-get install -y --no-install-recommends $2"
}

install_registry() { install_missing docker-registry docker-registry; }

registry_config() { printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: "%s"}}\nhttp: {addr: "%s"}\n' "$1" "$2"; } # STORAGE ADDRESS

# start_registry STORAGE ADDRESS WORK: sets $registry to its process id
start_registry() {
  install_registry
  registry_config "$1" "$2" >"$3/registry.yaml"
  docker-registry serve "$3/registry.yaml" >"$3/registry.log" 2>&1 </dev/null &
  registry=$!
  until grep -q 'listening on' "$3/registry.log"; do
    kill -0 "$registry" 2>/dev/null || fail "the registry does not start: $(tail -n 3 "$3/registry.log")"
    sleep 0.1
  done
}
