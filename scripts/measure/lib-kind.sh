# shellcheck shell=bash
# Lets kind and kinder make clusters of joinder's node images, also without --privileged and without a registry. Sourced after lib.sh, not run.
# The functions for scripts/bench use its $kind, $kinder, $image, $out and $NODES.
# shellcheck disable=SC2154

KIND_LOAD_BALANCER=kindest/haproxy:v20251211-v0.29.0-alpha-100-g82a92c5d # of kind 0.31
KINDER_LOAD_BALANCER=kindest/haproxy:2.0.0-alpine
KINDER_IMAGE=joinder/bench:kinder
CLUSTER=joinder-bench

# What differs from how the two usually run, for the reader of the results.
replaced=()
stand_in_images=()

# Images that are derived from a node image, such as that for installers, have its label too.
newest_node_image() {
  engine '/images/json?filters=%7B%22label%22%3A%5B%22io.joinder.image%3Dnode%22%5D%7D' |
    jq -r '[sort_by(-.Created)[].RepoTags[]? | select(startswith("joinder/node:"))][0] // empty'
}

# Clock ticks in which this machine's processors were not idle.
busy_ticks() { awk '$1 == "cpu" {print $2 + $3 + $4 + $7 + $8}' /proc/stat; }

# Prints a line for joinder and for each agent, once a second while joinder runs: its process id, clock ticks, and joinder's peak KiB.
sample_processes() { # PID
  local pid fields peak
  while peak=$(grep -s VmHWM "/proc/$1/status"); do
    for pid in "$1" $(pgrep -x joinder); do
      read -ra fields 2>/dev/null <"/proc/$pid/stat" || continue
      echo "$pid $((fields[13] + fields[14])) ${peak//[^0-9]/}"
    done
    sleep 1
  done
}

# Both call `docker` and ask for --privileged, which an engine may refuse. Then their nodes get the rights of joinder's own.
prepare_docker() { # IMAGE WORK_DIR
  DOCKER=${DOCKER:-$(command -v docker)} || fail "kind and kinder call docker, which is not in PATH: install docker-cli, or set DOCKER=PATH"
  mkdir -p "$2/bin"
  export DOCKER PATH=$2/bin:$PATH

  if "$DOCKER" run --rm --privileged --entrypoint true "$1" >/dev/null 2>&1; then
    ln -sf "$DOCKER" "$2/bin/docker"
  else
    ln -sf "$ROOT/scripts/measure/docker-unprivileged" "$2/bin/docker"
    replaced+=("The engine refuses --privileged, so nodes had the rights of joinder's.")
  fi
}

# In place of kind's shared network, one that `keep_traffic_in` covers.
create_kind_network() {
  export KIND_EXPERIMENTAL_DOCKER_NETWORK=joinder-kind-$$
  kind_network=$("$DOCKER" network create --subnet 10.213.254.0/24 "$KIND_EXPERIMENTAL_DOCKER_NETWORK")
}
remove_kind_network() { [ -z "${kind_network:-}" ] || "$DOCKER" network rm "$kind_network" >/dev/null; }

is_cgroup_v1() { [ ! -f /sys/fs/cgroup/cgroup.controllers ]; }

# Prints kind's configuration for a cluster of nodes with these roles.
kind_config() { # IMAGE ROLE...
  # kubeadm asks for the etcd of its own release, and the image has the one that it was built with
  local etcd; etcd=$("$DOCKER" image inspect "$1" --format '{{index .Config.Labels "io.joinder.etcd"}}')
  cat <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes: [$(printf '{role: %s}, ' "${@:2}")]
kubeadmConfigPatches:
- |
  kind: ClusterConfiguration
  etcd: {local: {imageTag: $etcd-0}}
END
  # a kubelet of 1.35 or later does not start on cgroup v1 unless it is told to
  ! is_cgroup_v1 || cat <<END
- |
  kind: KubeletConfiguration
  failCgroupV1: false
END
}

# Builds an image from the Dockerfile on standard input. It is removed at the end.
build_stand_in() { # NAME CONTEXT
  cat >"$2/Dockerfile"
  stand_in_images+=("$1")
  DOCKER_BUILDKIT=0 step quiet "build ${1//[\/:]/ }" "" "$DOCKER" build --force-rm --tag "$1" "$2"
  rm -r "$2"
}

remove_stand_in_images() { [ ${#stand_in_images[@]} = 0 ] || "$DOCKER" rmi "${stand_in_images[@]}" >/dev/null; }

# Pulls a load balancer's image, or else makes one of this name from this machine's HAProxy.
provide_load_balancer() { # NAME
  local context=$out/context haproxy
  if "$DOCKER" image inspect "$1" >/dev/null 2>&1 || timeout 120 "$DOCKER" pull "$1" >/dev/null 2>&1; then return; fi
  haproxy=$(command -v haproxy) || fail "cannot pull $1. To make a stand-in: apt-get install haproxy"

  mkdir -p "$context/lib"
  cp "$haproxy" "$context"
  ldd "$haproxy" | awk '$2 == "=>" {print $3}' | xargs cp -L -t "$context/lib"
  printf 'frontend waiting\n  bind *:6443\n' >"$context/haproxy.cfg"
  # -n: the number of connections in their configuration needs more open files than an engine may allow
  build_stand_in "$1" "$context" <<END
FROM $image
COPY . /usr/local/etc/haproxy/
RUN cp --no-clobber /usr/local/etc/haproxy/lib/* /usr/lib/*-linux-gnu/ && mv /usr/local/etc/haproxy/haproxy /usr/local/bin/
STOPSIGNAL SIGUSR1
ENTRYPOINT ["haproxy", "-W", "-db", "-n", "2000", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]
END
  replaced+=("$1 cannot be pulled, so it was this machine's $("$haproxy" -v | grep -o 'HAProxy version [0-9.]*').")
}

prepare_kind() {
  local roles; mapfile -t roles < <(yes control-plane | head -n "$NODES")
  kind_config "$image" "${roles[@]}" >"$out/kind.yaml"
  create_kind_network
  provide_load_balancer $KIND_LOAD_BALANCER
  replaced+=("kind's pods had the network of joinder's image in place of kindnet, and there was no storage provisioner.")
}

create_kind_cluster() {
  "$kind" create cluster --name $CLUSTER --image "$image" --config "$out/kind.yaml" --wait 5m || return
  # kind only warns if its wait ends
  "$DOCKER" exec $CLUSTER-control-plane kubectl --kubeconfig /etc/kubernetes/admin.conf wait --for=condition=Ready nodes --all --timeout=0
}

delete_kind_cluster() { "$kind" delete cluster --name $CLUSTER; }

# kinder's nodes would pull kindnet, and it has no setting for cgroup v1.
prepare_kinder() {
  local context=$out/context flags=--resolv-conf=/dev/null
  ! is_cgroup_v1 || flags+=" --fail-cgroupv1=false"
  provide_load_balancer $KINDER_LOAD_BALANCER

  mkdir "$context"
  echo "KUBELET_EXTRA_ARGS=$flags" >"$context/kubelet"
  jq -n '{cniVersion: "1.0.0", name: "pods", plugins: [{type: "ptp", ipam: {type: "host-local", subnet: "192.168.0.0/24"}}]}' >"$context/cni"
  build_stand_in $KINDER_IMAGE "$context" <<END
FROM $image
COPY kubelet /etc/default/kubelet
COPY cni /etc/cni/net.d/10-pods.conflist
END
  replaced+=("kinder's nodes had two more files: a static CNI configuration in place of kindnet, and the kubelet's flags \`$flags\`.")
}

# kinder waits for each node and its static pods by itself.
create_kinder_cluster() {
  "$kinder" create cluster --name=$CLUSTER --image=$KINDER_IMAGE --control-plane-nodes="$NODES" &&
    "$kinder" "do" kubeadm-init --name=$CLUSTER &&
    "$kinder" "do" kubeadm-join --name=$CLUSTER
}

delete_kinder_cluster() { "$kinder" delete cluster --name=$CLUSTER; }
