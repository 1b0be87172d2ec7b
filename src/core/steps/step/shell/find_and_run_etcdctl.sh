# shellcheck shell=sh
# Runs etcdctl with the arguments.
# In kind's images, only etcd's own container has the program.
if command -v etcdctl >/dev/null; then exec etcdctl "$@" 2>&1; fi
exec crictl exec "$(crictl ps --name '^etcd$' -q)" etcdctl "$@" 2>&1
