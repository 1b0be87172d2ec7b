# The messages that do not name a cause. README.md describes the keys.

failure:
- error execution phase
- "[upgrade/{step}] FATAL"

failedCheck:
- "[ERROR !! ]"
- Some fatal errors occurred

afterFailure:
- To see the stack trace of this error

progress:
- Cluster info signature and contents are valid
- again to validate TLS against the pinned public key
- Promoting a learner as a voting member
- The learner was promoted as a voting member

unstartedMember:
- the etcd member {member} is not started

silentMember:
- "<failed to dial endpoint|the status of member|Failed to get etcd status for> https://{address}:2379"

addresses:
- "<Get|Post|Put|Patch> https://{endpoint}/<api|version>"
- "dial tcp {endpoint}: <connect|i/o>"
- "https://{address}:2379"
- "kubeadm join {endpoint} --"

milestones:
# Commands after a prompt.
- {command: init, reached: preflight, messages: ["<#|$|+|%> <sudo |>kubeadm init !! phase", "[init] Using Kubernetes version"]}
- {command: join, reached: preflight, messages: ["<#|$|+|%> <sudo |>kubeadm join"]}
- {command: upgrade, reached: preflight, messages: ["<#|$|+|%> <sudo |>kubeadm upgrade", "[<upgrade|upgrade/config>] Reading configuration"]}
- {command: reset, reached: preflight, messages: ["<#|$|+|%> <sudo |>kubeadm reset"]}

- {command: upgrade, messages: ["[upgrade<]|/>", cmd/kubeadm/app/cmd/upgrade., "error execution phase <kubelet-config|post-upgrade>"]}
- command: upgrade
  failedIn: preflight
  messages:
  - "[upgrade/<config|health|version|versions|init config>] FATAL"
  - "[ERROR <CreateJob|ControlPlaneNodesReady|StaticPodManifest|CoreDNS>"
  - version argument is invalid due to
- {command: upgrade, reached: prepare, messages: ["[upgrade/staticpods]"]}
- {command: upgrade, messages: [couldn't complete the static pod upgrade, couldn't upgrade control plane, fatal error <rolling back|upgrading> local etcd]}
- {command: upgrade, outcome: succeeded, messages: ["[<upgrade|upgrade/successful>] SUCCESS!", configuration for this node was successfully <updated|upgraded>]}

- {command: reset, messages: ["[reset]", error execution phase <cleanup-node|remove-etcd-member>]}
- {command: reset, reached: finish, messages: ["[reset] <Stopping|Unmounting|Deleting>"]}

- {command: init, messages: [could not bootstrap the admin user, couldn't initialize a Kubernetes cluster, could not initialize a Kubernetes cluster, Waiting for the kubelet to boot up the control plane]}
- {command: init, outcome: succeeded, messages: [Your Kubernetes control-plane has initialized successfully]}

# With `--v=5`, a stack trace follows the error.
- {outcome: failed, messages: [k8s.io/kubernetes/cmd/kubeadm/app.Run]}

# Phases that several commands have.
- {reached: preflight, messages: ["[preflight] Running pre-flight checks !! before"]}
- {failedIn: preflight, messages: [error execution phase preflight, Some fatal errors occurred, "[ERROR !! ]"]}
- {reached: prepare, role: control-plane, messages: ["[<certs|control-plane>] Using", "[certs] Generating"]}
- {reached: kubelet-start, messages: ["[kubelet-start] <Writing|Starting|Activating>"]}
- {failedIn: kubelet-start, messages: [error execution phase kubelet-start]}
- {failedIn: finish, messages: [error execution phase wait-control-plane]}

# What only a join prints.
- {command: join, messages: [cmd.newCmdJoin, "[discovery] <Trying|Created|Failed|The cluster-info>", "kubelet-start: <error uploading crisocket|timed out waiting|context deadline>"]}
- {command: join, fact: configuration-read, messages: ["[preflight] Reading configuration from the"]}
- {command: join, role: control-plane, messages: [before initializing the new control plane instance]}
- command: join
  failedIn: preflight
  messages: [couldn't validate the identity of the API Server, for hosting a new control plane instance]
- {command: join, role: control-plane, reached: prepare, messages: ["[download-certs]"]}
- {command: join, role: control-plane, failedIn: prepare, messages: [error execution phase control-plane-prepare, error downloading the secret, the Secret does not include the required]}
- {command: join, role: control-plane, reached: check-etcd, messages: ["[check-etcd] Checking that"]}
- {command: join, role: control-plane, failedIn: check-etcd, messages: [error execution phase check-etcd]}
- {command: join, reached: kubelet-start, messages: [Waiting for the kubelet to perform the TLS Bootstrap]}
- {command: join, fact: used-before, messages: [and status "Ready" already exists, Skipping etcd member addition]}
- {command: join, role: control-plane, reached: etcd-join, fact: member-added, messages: [Announced new etcd member, "Updated etcd member list:", Promoting a learner as a voting member]}
- {command: join, role: control-plane, failedIn: etcd-join, messages: [error execution phase <etcd-join|control-plane-join/etcd>]}
- {command: join, fact: member-added, messages: ["the etcd member {member} is not started", "manifest file: etcdserver: can only promote"]}
- {command: join, failedIn: finish, messages: [error execution phase kubelet-wait-bootstrap]}
- {command: join, role: control-plane, failedIn: finish, messages: [error execution phase control-plane-join/<mark-control-plane|update-status>]}
- {command: join, role: control-plane, outcome: succeeded, messages: [This node has joined the cluster and a new control plane]}
- {command: join, role: worker, outcome: succeeded, messages: ["This node has joined the cluster:"]}
- {command: join, outcome: succeeded, messages: [This node has joined the cluster]}

# The node and its cluster.
- {fact: member-added, messages: ["Member {member} added <to|as learner to> cluster"]}
- {fact: kubelet-was-healthy, messages: [The kubelet is healthy after]}
- {fact: api-server-was-healthy, messages: [kube-apiserver is healthy after, The API server is healthy after, All control plane components are healthy after]}
# An upgrade replaces these two after etcd and the API server have come back.
- {command: upgrade, fact: api-server-was-healthy, messages: ["static Pod hash for component <kube-scheduler|kube-controller-manager>", "Component kube-apiserver upgraded successfully"]}
- messages: ["etcd/peer serving cert is signed for DNS names [<{host} localhost|localhost {host}>]"]
- fact: used-before
  messages:
  - "[<WARNING|ERROR> <FileAvailable-|DirAvailable-|Port->"
  - "[kubeconfig] Using existing kubeconfig file"
  - "[certs] Using existing apiserver certificate"

crashes:
- program: etcd
  messages: ['"level":"<fatal|panic>"', "C | <etcdmain|etcdserver|mvcc|raft|wal>", "panic:"]
  until: [published local member, ready to serve client requests]
- program: kubelet
  # The API server ends with the same words.
  messages: ['"command failed" err=', failed to run Kubelet]
  until: ["Started kubelet !! .service !! : The", Serving securely]

symptoms:
- id: too-many-learners
  phases: [etcd-join]
  says: etcd refuses the new member because it has a learner already
  kubeadm: ["etcdserver: too many learner members in cluster"]
  check: &member-list
    how: on a working control-plane node, run this, and give its output to `joinder explain` too
    command: &list-members >-
      crictl exec "$(crictl ps --name '^etcd$' --label io.kubernetes.pod.namespace=kube-system | awk '/ etcd-/ {print $1}')" etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt
      --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key member list

# While kubeadm retries, it is no symptom: etcd also says this for 5 s after each join.
- id: member-change-refused
  phases: [etcd-join]
  says: etcd refuses to change its members, because not all of them have been connected for the last 5 s
  kubeadm: ["manifest file: etcdserver: unhealthy cluster", "etcdserver: unhealthy cluster error creating local etcd"]
  logs: ["Error: etcdserver: unhealthy cluster"]
  check:
    how: >-
      on a working control-plane node, run this, and give its output to `joinder explain` too. If every member is healthy, another node was
      joining at the same time
    command: >-
      crictl exec "$(crictl ps --name '^etcd$' --label io.kubernetes.pod.namespace=kube-system | awk '/ etcd-/ {print $1}')" etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt
      --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key endpoint health --cluster

- id: member-not-started
  commands: [join]
  phases: [etcd-join, finish]
  fact: etcd-down
  then: clean-up
  says: etcd has added the new member, but it has not started or caught up
  kubeadm:
  - the etcd member {member} is not started
  - can only promote a learner member which is in sync with leader
  - is not started yet. Waiting for it to be started
  - timeout waiting for etcd cluster to be available
  - attempting to see if all cluster endpoints … are available <2|3|4|5|6|7|8>/8
  check: &component-logs
    how: on {node}, before you change or reset anything, run this, and give its output to `joinder explain` too
    command: &print-logs >-
      journalctl -u kubelet -n 100 --no-pager; tail -n 100 /var/log/pods/kube-system_etcd-*/*/*.log
      /var/log/pods/kube-system_kube-apiserver-*/*/*.log
    onWorker: journalctl -u kubelet -n 100 --no-pager

- id: upgraded-pod-unchanged
  sameCausesAs: upgraded-pod-down
  commands: [upgrade]
  says: "the kubelet has not reported a new pod for {component}: its hash did not change"
  kubeadm: ["static Pod hash for component {component} on Node"]
  check:
    how: >-
      if kubeadm has printed `Rolling back etcd data`, restart nothing, and follow `joinder explain etcd-rollback`. Otherwise, on {node}, see
      which flags the upgrade drops because they are not in `extraArgs`, and why the new pod ended
    command: kubeadm upgrade diff "$(kubeadm version -o short)"; tail -n 50 /var/log/pods/kube-system_{component}-*/*/*.log

- id: upgraded-pod-down
  commands: [upgrade]
  says: a static pod has not come back after kubeadm replaced its manifest
  kubeadm:
  - couldn't upgrade control plane. kubeadm has tried
  - fatal error <when trying to upgrade the|upgrading local|rolling back local> etcd cluster
  - static Pod hash for component
  check:
    how: >-
      if kubeadm has printed `Rolling back etcd data`, restart nothing, and follow `joinder explain etcd-rollback`. Otherwise run this on
      {node}, and give its output to `joinder explain` too
    command: *print-logs

- id: etcd-unreachable
  phases: [check-etcd, etcd-join]
  says: kubeadm gets no response from the cluster's etcd
  kubeadm:
  - error syncing endpoints with <etcd|etc>
  - error creating etcd client for
  - failed to create etcd client
  - etcd cluster is not healthy
  - "etcd cluster is not available"
  check:
    how: >-
      on {node}, run this as root with the address of each control-plane node. A timeout or "No route" means a firewall or a wrong address, "refused" means that the member is down, and a TLS error means a wrong CA or clock
    # AppArmor may keep curl out of /etc, but not from reading a pipe.
    command: >-
      curl -sS -m 5 --cacert <(cat /etc/kubernetes/pki/etcd/ca.crt) --cert <(cat /etc/kubernetes/pki/etcd/healthcheck-client.crt)
      --key <(cat /etc/kubernetes/pki/etcd/healthcheck-client.key) https://{address}:2379/health

- id: etcd-call-timed-out
  phases: [etcd-join]
  then: clean-up
  says: a call to etcd has timed out while kubeadm added or promoted the member
  kubeadm:
  - "error creating local etcd static pod manifest file: <context deadline exceeded|rpc error|etcdserver: request timed out|etcdserver: leader changed>"
  - "failed to get member {member} status: context deadline exceeded"
  check:
    how: >-
      on a working control-plane node, run this, and give its output to `joinder explain` too. If every member responds without an error, etcd
      was only slow for a moment
    command: >-
      crictl exec "$(crictl ps --name '^etcd$' --label io.kubernetes.pod.namespace=kube-system | awk '/ etcd-/ {print $1}')" etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt
      --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key endpoint status --cluster

- id: certificate-dates
  says: a certificate is not valid at the time that a clock shows
  kubeadm: ["<configmaps/cluster-info|configmaps/kubeadm-config|error execution phase> … x509: certificate has expired or is not yet valid"]
  logs: ["x509: certificate has expired or is not yet valid"]
  check:
    how: on a control-plane node, run this, and compare its time with `date -u` on {node}
    command: date -u; kubeadm certs check-expiration

- id: init-endpoint-silent
  commands: [init]
  says: kubeadm gets no response from its new API server through the endpoint {endpoint}
  kubeadm:
  - "check failed at https://{own_server}/livez: Get https://{endpoint}/livez"
  - "unable to create ClusterRoleBinding: Post https://{endpoint}/apis"
  differ: [own_server, endpoint]
  check:
    how: >-
      on {node}, run this. If the node's own API server says "ok" and the endpoint does not, the load balancer or virtual address does not lead
      to this node yet; it must do so during the init
    command: curl -sSk -m 5 https://{endpoint}/livez; curl -sSk -m 5 https://127.0.0.1:6443/livez

- id: api-refused
  phases: [preflight, prepare, check-etcd, kubelet-start, etcd-join, finish]
  fact: endpoint-down
  says: "{endpoint} refuses the connection, so nothing listens there or a firewall rejects it"
  kubeadm:
  - "<configmaps/cluster-info|configmaps/kubeadm-config|list of etcd endpoints> … dial tcp {endpoint}: <connect|getsockopt>: connection refused"
  - "<[upgrade/health] FATAL|[upgrade/apply] FATAL|[upgrade/version] FATAL|[upgrade/versions] FATAL|phase addon|phase upload-c|phase bootstrap-token|phase mark-control-plane> … Get https://{endpoint}/<api|version> … connect: connection refused"
  - "<phase addon|phase upload-c|phase bootstrap-token> … Post https://{endpoint}/api … connect: connection refused"
  logs: ["The connection to the server {endpoint} was refused"]
  check: &ask-endpoint
    how: >-
      run this on a control-plane node. If it says "ok", the cause is in the network between {node} and the endpoint. If only 127.0.0.1:6443 responds, the
      endpoint is wrong. If neither does, the API server or etcd is down. In a join, an address that is not in the command comes from the ConfigMap cluster-info, which may be outdated
    command: curl -sSk -m 5 https://{endpoint}/readyz

- id: api-silent
  phases: [preflight, prepare, check-etcd, kubelet-start, etcd-join, finish]
  says: the endpoint gives no usable response
  kubeadm:
  - "https://{endpoint}/api/v1/namespaces/<kube-public/configmaps/cluster-info|kube-system/configmaps/kubeadm-config> … <Client.Timeout exceeded|context deadline exceeded|: EOF|unexpected EOF|connection reset by peer|TLS handshake timeout>"
  - couldn't validate the identity of the API Server
  - Failed to request <cluster-info|cluster info>
  - failed to request the cluster-info ConfigMap
  - "unable to fetch the kubeadm-config ConfigMap: failed to get config map"
  - "unable to create ClusterRoleBinding: … context deadline"
  logs: ["Unable to connect to the server: <dial tcp|net/http|EOF|context deadline>"]
  check: *ask-endpoint

- id: kubelet-down
  phases: [kubelet-start, etcd-join, finish]
  fact: kubelet-down
  then: clean-up
  says: the kubelet does not respond at its health port
  kubeadm:
  - failed while waiting for the kubelet to start
  - The HTTP call equal to … :10248/healthz
  - The kubelet is not healthy after
  check:
    how: on {node}, run this, and give its output to `joinder explain` too
    command: journalctl -u kubelet -n 100 --no-pager

- id: own-api-server-down
  sameCausesAs: api-server-not-ready
  says: the node's API server has not become healthy
  kubeadm: [kube-apiserver check failed at, <kube-apiserver|The API server> is not healthy after]
  check: *component-logs

- id: other-component-down
  sameCausesAs: api-server-not-ready
  says: "{component} has not become healthy"
  kubeadm: ["control plane to start: <[|>{component} check failed at"]
  check:
    how: on {node}, run this, and give its output to `joinder explain` too
    command: tail -n 50 /var/log/pods/kube-system_{component}-*/*/*.log; journalctl -u kubelet -n 100 --no-pager

- id: api-server-not-ready
  phases: [kubelet-start, finish]
  fact: node-not-serving
  then: clean-up
  says: kubeadm has waited in vain for the kubelet to get its certificate or register the node, or for the API server
  kubeadm:
  - failed while waiting for TLS bootstrap
  - failed while waiting for the control plane to start
  - error execution phase <wait-control-plane|kubelet-wait-bootstrap|control-plane-join/mark-control-plane>
  - "error execution phase kubelet-start: <timed out waiting for the condition|context deadline exceeded>"
  - error uploading crisocket
  - error patching <Node|node>
  - <error|Error> writing <Crisocket information|CRISocket for this node>
  - "Unfortunately, an error has occurred: timed out waiting for the condition"
  - Initial timeout of 40s passed … timed out waiting for the condition
  logs: [Initial timeout of 40s passed]
  check: *component-logs

- id: peers-unreachable
  says: the new etcd member gets no response from the others
  logs: [cannot fetch cluster info from peer urls]
  check: *member-list

- id: foreign-peer
  says: two etcd members that call each other belong to different clusters
  logs: [cluster ID mismatch]
  check:
    how: on each control-plane node, run this. The member whose list differs from the others is the stray one
    command: *list-members

- id: cluster-api-member-unhealthy
  says: Cluster API finds a member of etcd unhealthy, or cannot reach it, and so changes no machine
  logs: [<EtcdMemberHealthy|EtcdPodHealthy|EtcdClusterHealthy> condition is <false|unknown|False|Unknown>, Failed to connect to the etcd pod, failed to get etcdStatus for workload cluster]
  check: *member-list

foreignSetups:
- name: RKE2
  messages: ["rke2[", /var/lib/rancher/rke2, rke2-server]
  advice: delete nothing, and follow RKE2's own procedures, at https://docs.rke2.io
  log: journalctl -u rke2-server -n 200 --no-pager
- name: k3s
  messages: ["k3s[", /var/lib/rancher/k3s, k3s.service, k3s-io/, Starting k3s, "etcd cluster join failed: duplicate node name"]
  advice: delete nothing, and follow k3s' own procedures, at https://docs.k3s.io
  log: journalctl -u k3s -n 200 --no-pager
- name: Talos
  messages: [talosctl, "[talos]", /system/secrets/]
  advice: delete nothing, and follow Talos' own procedures, at https://www.talos.dev
  log: talosctl logs etcd
- name: an etcd that runs as a service
  messages: [etcd.service, "etcd[{pid}]:"]
  advice: delete nothing. `systemctl cat etcd` shows its settings; correct them with the tool that has installed it, or follow https://etcd.io/docs/v3.6/op-guide/
  log: journalctl -u etcd -n 200 --no-pager

harmless:
- message: [rpc not supported for learner]
  why: kubeadm has asked the member that it had just added. That changes nothing; kubeadm 1.34.6, 1.35.3 and 1.36.0 have a fix
- message: [failed to publish local member to cluster through raft]
  why: a new member logs this once, after waiting 7 s. It only matters if it repeats
- message: [prober detected unhealthy status, failed to reach the peer URL]
  why: the members log this between the addition of a new member and its start
- message: [failed to load Kubelet config file, failed to load kubelet config file]
  why: the kubelet restarts until kubeadm has written that file
- message: [Failed to initialize CSINode]
  why: the kubelet has not registered its Node yet. Once it has, the Node stays NotReady for up to 15 s more
- message: [Observed a panic]
  why: the component has recovered from it, unless it exits afterwards
- message: [cni plugin not initialized]
  why: it only keeps the node NotReady until a network add-on runs
- message: [addrConn.createTransport failed to connect … operation was canceled]
  why: an API server closes connections to etcd that it does not need
