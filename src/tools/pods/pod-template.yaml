# The pod of one shard. To change it, copy this file and name the copy with --pod-template.
spec:
  automountServiceAccountToken: false
  # time to remove a cluster
  terminationGracePeriodSeconds: 120
  containers:
  - name: joinder
    # Any image with a shell works, because joinder sends its binary.
    image: docker:29-dind
    command: [wait-for-joinder]
    env:
    - {name: DOCKER_HOST, value: "unix:///engine/docker.sock"}
    resources:
      requests: {cpu: 100m, memory: 256Mi}
    volumeMounts:
    - {name: engine-socket, mountPath: /engine}
  initContainers:
  # A sidecar: it is ready before joinder starts, and ends after it. The nodes run in here.
  - name: engine
    image: docker:29-dind
    # With cgroup v2, a privileged container sees the machine's cgroups, so Docker would put the nodes outside the pod's.
    command:
    - sh
    - -c
    - pod=$(sed -n '1s|^0::\(.*\)/.*|\1|p' /proc/self/cgroup); exec dockerd-entrypoint.sh "$@" --cgroup-parent="$pod/docker"
    - sh
    # For a mirror of Docker Hub, add "--registry-mirror=https://mirror.example.com".
    args: [dockerd, "--host=unix:///engine/docker.sock"]
    lifecycle:
      # The usual 128 inotify instances are too few for three nodes. This raises the limit of the whole machine.
      postStart:
        exec:
          command:
          - sh
          - -c
          - limit=/proc/sys/fs/inotify/max_user_instances; [ "$(cat $limit)" -ge 8192 ] || echo 8192 >$limit || true
    restartPolicy: Always
    securityContext: {privileged: true}
    startupProbe:
      exec:
        command: [docker, "--host=unix:///engine/docker.sock", info]
      periodSeconds: 2
      timeoutSeconds: 10
      failureThreshold: 30
    # as the jobs of kubeadm in Prow
    resources:
      requests: {cpu: "2", memory: 9000Mi}
    volumeMounts:
    - {name: engine-socket, mountPath: /engine}
    - {name: engine-data, mountPath: /var/lib/docker}
    - {name: modules, mountPath: /lib/modules, readOnly: true}
  volumes:
  - {name: engine-socket, emptyDir: {}}
  - {name: engine-data, emptyDir: {}}
  - {name: modules, hostPath: {path: /lib/modules}}
