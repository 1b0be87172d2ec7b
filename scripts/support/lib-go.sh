# shellcheck shell=bash
# Builds more from the Go module that a node image is made of. Sourced after lib.sh, not run.

# kubernetes_module VERSION DIR: copies that module to DIR. Versions that images/kubernetes does not pin are in the cache of their image.
kubernetes_module() {
  local module
  for module in "$ROOT/images/kubernetes/$1" "${XDG_CACHE_HOME:-${HOME:-/root}/.cache}"/joinder/image/kubernetes-*; do
    grep -qsE "k8s.io/kubernetes $1( |\$)" "$module/go.mod" || continue
    mkdir -p "$2"
    cp "$module/go.mod" "$module/go.sum" "$2"
    return
  done
  fail "Kubernetes $1 has not been compiled here. Run: joinder build node-image --kubernetes $1"
}

# go_in DIR ARGUMENT...: Go with the settings of src/core/containers/image/build/go_modules.rs. With others, nothing in its build cache would be reused.
go_in() {
  CGO_ENABLED=0 GOFLAGS='-mod=mod -buildvcs=false -gcflags=all=-dwarf=false' GOGC=400 GOMEMLIMIT=2GiB GOWORK=off GOTOOLCHAIN=auto \
    go -C "$1" "${@:2}"
}

# The linker's flags that give Kubernetes' programs and test suites their version.
version_flags() { # VERSION MINOR [COMMIT]
  local package
  for package in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
    printf ' -X %s' "$package".{"gitVersion=$1",gitMajor=1,"gitMinor=$2","gitCommit=${3:-}",gitTreeState=clean}
  done
}
