version: 2
summary: The caller of a watched kubeadm gets its streams, signals and exit code
load: {off: true}
tasks:
- {name: create, create: {}}
- {name: own binary, exec: {nodes: cp1, command: [cp, /usr/bin/kubeadm, /root/kubeadm]}}
- name: streams and exit codes
  watchKubeadm: true
  exec:
    nodes: cp1
    script: |
      cp /usr/bin/kubeadm /root/copy
      for args in 'version -o short' 'no-such-command' 'config validate --config /dev/stdin'; do
        for binary in kubeadm copy; do
          echo 'kind: Unknown' | /root/$binary $args >/tmp/$binary.out 2>/tmp/$binary.err || echo "exit $?" >>/tmp/$binary.out
        done
        cmp /tmp/{kubeadm,copy}.out
        cmp /tmp/{kubeadm,copy}.err
      done
- name: signals
  timeout: 1m
  watchKubeadm: true
  exec:
    nodes: cp1
    script: |
      mkfifo /tmp/no-answer
      for signal in TERM KILL; do
        rm -f /tmp/prompt
        kubeadm reset <>/tmp/no-answer >/tmp/prompt &
        until grep -qsF '[y/N]' /tmp/prompt; do sleep 0.1; done
        kill -s $signal $!
        wait $! || echo "$signal gives $?"
        while pgrep -x kubeadm; do sleep 0.1; done
      done
    output: {contains: [TERM gives 143, KILL gives 137]}
- name: afterwards
  exec: {nodes: cp1, script: "cmp /usr/bin/kubeadm /root/kubeadm && /root/copy version"}
- name: around the shim
  watchKubeadm: true
  exec: {nodes: cp1, script: "sleep 3 | /root/kubeadm reset", exitCode: 1}
