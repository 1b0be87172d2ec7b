# The messages that do not name a cause. README.md describes the keys.

failure:
- "[ERROR "
- error execution phase
- Some fatal errors occurred

afterFailure:
- To see the stack trace of this error

progress:
- Cluster info signature and contents are valid
- again to validate TLS against the pinned public key
- The learner was promoted as a voting member

success:
- This node has joined the cluster

upgrade:
- "[upgrade<]|/>"

symptoms:
- id: too-many-learners
  says: etcd refuses the new member because it has a learner already
  kubeadm: ["etcdserver: too many learner members in cluster"]
  check: &member-list
    how: on a working control plane, run this, and give its output to `joinder explain` too
    command: >-
      crictl exec "$(crictl ps --name '^etcd$' -q)" etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt
      --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key member list

- id: member-not-started
  then: clean-up
  says: etcd has added the new member, but it has not started or caught up
  kubeadm:
  - the etcd member {member} is not started
  - can only promote a learner member which is in sync with leader
  - timeout waiting for etcd cluster to be available
  - attempting to see if all cluster endpoints
  check: &component-logs
    how: on {node}, before it is reset, run this, and give its output to `joinder explain` too
    command: >-
      journalctl -u kubelet -n 100 --no-pager; tail -n 100 /var/log/pods/kube-system_etcd-*/*/*.log
      /var/log/pods/kube-system_kube-apiserver-*/*/*.log

- id: etcd-unreachable
  says: kubeadm gets no answer from the cluster's etcd
  kubeadm:
  - error syncing endpoints with <etcd|etc>
  - error creating etcd client for
  - etcd cluster is not healthy
  - "etcd cluster is not available"
  check:
    how: >-
      on {node}, run this with the address of each control plane. A timeout or "No route" is a firewall or a wrong address, "refused" a
      member that is down, and an error of TLS a wrong CA or clock
    command: >-
      curl -sS -m 5 --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/healthcheck-client.crt
      --key /etc/kubernetes/pki/etcd/healthcheck-client.key https://ADDRESS:2379/health

- id: etcd-call-timed-out
  then: clean-up
  says: a call to etcd has timed out while kubeadm added or promoted the member
  kubeadm:
  - "error creating local etcd static pod manifest file: <context deadline exceeded|rpc error|etcdserver: request timed out|etcdserver: leader changed>"
  - "failed to get member {member} status: context deadline exceeded"
  check:
    how: >-
      on a working control plane, run this, and give its output to `joinder explain` too. If every member answers without an error, etcd
      was only slow for a moment
    command: >-
      crictl exec "$(crictl ps --name '^etcd$' -q)" etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt
      --cert /etc/kubernetes/pki/etcd/server.crt --key /etc/kubernetes/pki/etcd/server.key endpoint status --cluster

- id: certificate-dates
  says: a certificate is not valid at the time that a clock shows
  kubeadm: ["<configmaps/cluster-info|configmaps/kubeadm-config|error execution phase> … x509: certificate has expired or is not yet valid"]
  logs: ["x509: certificate has expired or is not yet valid"]
  check:
    how: on a control plane, run this, and compare its time with `date -u` on {node}
    command: date -u; kubeadm certs check-expiration

- id: api-refused
  says: "{endpoint} refuses the connection, so nothing listens there or a firewall rejects it"
  kubeadm:
  - "configmaps/<cluster-info|kubeadm-config> … dial tcp {endpoint}: <connect|getsockopt>: connection refused"
  check: &ask-endpoint
    how: >-
      run this on a control plane. If it says "ok", the cause is on the way from {node}. If only the same with 127.0.0.1:6443 does, the
      endpoint is wrong. If neither does, the API server or etcd is down
    command: curl -sSk -m 5 https://{endpoint}/readyz

- id: api-silent
  says: the endpoint gives no usable answer
  kubeadm:
  - "https://{endpoint}/api/v1/namespaces/<kube-public/configmaps/cluster-info|kube-system/configmaps/kubeadm-config> … <Client.Timeout exceeded|context deadline exceeded|: EOF|unexpected EOF|connection reset by peer|TLS handshake timeout>"
  - couldn't validate the identity of the API Server
  - Failed to request <cluster-info|cluster info>
  - failed to request the cluster-info ConfigMap
  - "unable to fetch the kubeadm-config ConfigMap: failed to get config map"
  check: *ask-endpoint

- id: kubelet-down
  then: clean-up
  says: the kubelet does not run
  kubeadm:
  - failed while waiting for the kubelet to start
  - The HTTP call equal to … :10248/healthz
  - The kubelet is not healthy after
  check:
    how: on {node}, run this, and give its output to `joinder explain` too
    command: journalctl -u kubelet -n 100 --no-pager

- id: api-server-not-ready
  then: clean-up
  says: the kubelet has got no certificate or cannot register, because it or its API server does not work
  kubeadm:
  - failed while waiting for TLS bootstrap
  - failed while waiting for the control plane to start
  - error execution phase <wait-control-plane|kubelet-wait-bootstrap|control-plane-join/mark-control-plane>
  - "error execution phase kubelet-start: <timed out waiting for the condition|context deadline exceeded>"
  - error uploading crisocket
  - <error|Error> writing <Crisocket information|CRISocket for this node>
  - "Unfortunately, an error has occurred: timed out waiting for the condition"
  - Initial timeout of 40s passed … timed out waiting for the condition
  check: *component-logs

- id: peers-unreachable
  says: the new etcd member gets no answer from the others
  logs: [cannot fetch cluster info from peer urls]
  check: *member-list

harmless:
- message: [rpc not supported for learner]
  why: kubeadm has asked the member that it had just added. That changes nothing; kubeadm 1.34.6, 1.35.3 and 1.36.0 have a fix
- message: [failed to publish local member to cluster through raft]
  why: a new member waits 7 s once. It only matters if it repeats
- message: [prober detected unhealthy status, failed to reach the peer URL]
  why: the members say this from the moment when one is added until it has started
- message: [failed to load Kubelet config file, failed to load kubelet config file]
  why: the kubelet restarts until kubeadm has written that file
- message: [cni plugin not initialized]
  why: it only keeps the node NotReady until a network add-on runs
- message: [addrConn.createTransport failed to connect … operation was canceled]
  why: an API server closes connections to etcd that it does not need
