# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: no-etcd-crash: was killed for lack of memory
# Every task passes: the other two voters keep the quorum, and the kubelet restarts etcd within seconds.
version: 2
summary: The etcd of a follower runs out of memory, and comes back
cluster:
  controlPlanes: 3
  endpoint: first-node
tasks:
- name: init
  timeout: 5m
  init: {}
- name: join
  timeout: 8m
  join: {}
- name: less memory
  timeout: 5m
  exec:
    nodes: cp2
    script: |
      pid=$(pgrep -x etcd)
      if [ -d /sys/fs/cgroup/memory ]; then
        group=/sys/fs/cgroup/memory$(sed -n 's/^[0-9]*:memory://p' "/proc/$pid/cgroup")
        counter=total_rss limit=memory.limit_in_bytes
      else
        group=/sys/fs/cgroup$(sed -n 's/^0:://p' "/proc/$pid/cgroup")
        counter=anon limit=memory.max
      fi
      # cgroup v1 refuses a limit below what is in use
      used=$(sed -n "s/^$counter //p" "$group/memory.stat")
      echo $((used + 12000000)) >"$group/$limit"

      for _ in {1..100}; do
        [ -e "/proc/$pid" ] || break
        head -c 900000 /dev/urandom | base64 -w 0 | etcdctl put large || true
      done
      [ ! -e "/proc/$pid" ] || { echo "etcd has survived its limit"; exit 1; }
      until curl -sf http://127.0.0.1:2381/health; do sleep 0.5; done
- name: delete
  force: true
  delete: {}
