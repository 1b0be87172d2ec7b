version: 2
summary: Outside names fail at once, and the last task fails for one
cluster: {name: real-refused}
tasks:
- {name: before init, cmd: sh, args: [-c, 'grep "https://127.0.0.1:" "$KUBECONFIG"']}
- {name: init, init: {}, expect: {nodes: {ready: 1}}}
- {name: after init, cmd: sh, args: [-c, 'grep "written by joinder" "$KUBECONFIG"']}
- name: a pod looks a name up
  exec:
    nodes: cp1
    script: |
      kubectl -n kube-system rollout status deployment/coredns --timeout=2m
      echo "nameserver $(kubectl -n kube-system get pods -l k8s-app=kube-dns -o jsonpath='{.items[0].status.podIP}')" >/tmp/resolv.conf
      unshare --mount sh -c 'mount --bind /tmp/resolv.conf /etc/resolv.conf; timeout 4 getent hosts from-pod.example; [ $? = 2 ]'
- name: the gateway refuses a connection
  exec:
    nodes: cp1
    script: |
      gateway=$(ip route | awk '$1 == "default" {print $3}')
      ! bash -c ": >/dev/tcp/$gateway/9"
- name: a pull fails at once
  exec: {nodes: cp1, command: [timeout, "20", crictl, pull, registry.example/app], exitCode: 1}
- name: download
  exec: {nodes: cp1, command: [getent, hosts, mirror.example]}
