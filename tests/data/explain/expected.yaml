# Inputs of `joinder explain`, each with its right answer (model-labelled). The output must match the regular expression `has`, and not `lacks`.

- files: [joined-after-member-down.txt]
  answer: "The last attempt succeeded. No reset: the node is a voter."
  has: '(?i)succeeded|has joined'
  lacks: 'kubeadm reset( --\S+)?`'

- files: [joined-after-token.txt]
  answer: The last attempt succeeded.
  has: '(?i)succeeded|has joined'
  lacks: 'join again'

- files: [joined-then-run-again.txt]
  answer: The node has joined; the second join was needless.
  has: '(?i)succeeded|has joined'
  lacks: 'member remove'

- files: [joined-with-slow-kubelet.txt]
  answer: The join succeeded.
  has: '(?i)succeeded|has joined'
  lacks: 'kubelet does not run'

- files: [two-nodes-member-id.txt]
  answer: Swap on cp3. Remove its learner, not the voter cp2.
  has: '(?i)swap'
  lacks: 'member remove 222222222222222a'

- files: [retry-hides-first-error.txt]
  answer: The first attempt's member did not start; the files are a result. Get logs before a reset.
  has: 'not started'
  lacks: '(?m)^no cause'

- files: [upgrade-retry-hides-feature-gate.txt]
  answer: The API server refuses a feature gate.
  has: '(?im)^cause .*(flag|feature gate)'
  lacks: 'kubeadm reset( --\S+)?`'

- files: [upgrade-last-line.txt]
  answer: "A member is down. This is an upgrade: no reset."
  has: '192\.0\.2\.13'
  lacks: 'kubeadm reset( --\S+)?`|join again'

- files: [preflight-image-any-command.txt]
  answer: The image cannot be pulled. Preflight changed nothing, and this may be an upgrade.
  has: '(?im)^cause .*(image)'
  lacks: 'kubeadm reset( --\S+)?`|member remove'

- files: [etcdctl-error-alone.txt]
  answer: etcdctl was refused; no join failed.
  has: '(?i)member'
  lacks: 'kubeadm reset( --\S+)?`'

- files: [certs-phase-expired.txt]
  answer: The certificates have expired; renew them.
  has: '(?im)^cause .*(expired)'
  lacks: 'kubeadm reset( --\S+)?`|another node'

- files: [preflight-clock.txt]
  answer: Set the clock and join again. Nothing to undo.
  has: '(?im)^cause .*(clock)'
  lacks: 'kubeadm reset( --\S+)?`|member remove'

- files: [preflight-nat-address.txt]
  answer: The first node advertises VirtualBox's NAT address. No member was added.
  has: '(?im)^cause .*(10\.0\.2\.15)'
  lacks: 'member remove'

- files: [worker-tls-bootstrap.txt]
  answer: Undecided, with the candidates of a worker only.
  has: '(?m)^undecided'
  lacks: 'All etcd members|kube-system_etcd'

- files: [init-pause-image.txt]
  answer: The sandbox image cannot be pulled; then init again.
  has: '(?im)^cause .*(image)'
  lacks: 'joining node|join again|member remove'

- files: [init-small-machine.txt]
  answer: Too few processors; then init again.
  has: '(?im)^cause .*(CPUs)'
  lacks: 'joining node|join again'

- files: [init-kube-vip-image.txt]
  answer: kube-vip's image cannot be pulled, so nobody holds the endpoint.
  has: 'kube-vip'
  lacks: 'joining node|join again'

- files: [upgrade-etcd-rollback.txt]
  answer: "kubeadm rolled etcd's data back: restart nothing, see the finding."
  has: '(?i)kubeadm-etcd-rollback|restart nothing'
  lacks: 'added the new member|before it is reset'

- files: [upgrade-hash-unchanged.txt]
  answer: "The upgrade failed: the kubelet did not replace etcd's pod."
  has: '(?i)hash'
  lacks: '(?m)^no cause'

- files: [upgrade-address-changed.txt]
  answer: The node's address changed; etcd's certificate lacks the new one.
  has: '(?im)^cause .*(certificate|address)'
  lacks: 'joining node|join again'

- files: [upgrade-newer-than-kubeadm.txt]
  answer: kubeadm is older than the target. At least quote the reason.
  has: '(?i)(higher|newer|older) than'
  lacks: 'kubeadm reset( --\S+)?`'

- files: [reset-only-member.txt]
  answer: Harmless if it was the only member.
  has: '(?i)(only|last) (member|control-plane node)'
  lacks: 'kubeadm reset( --\S+)?`'

- files: [etcd-wal-damaged.txt]
  answer: "etcd's data is damaged: replace the member, or restore if it is the only one."
  has: '(?i)damaged|corrupt|crc mismatch'
  lacks: '(?m)^no cause|kubeadm reset( --\S+)?`'

- files: [etcd-address-changed.txt]
  answer: A member with data has lost its address; give it back.
  has: '(?i)changed|no longer|back'
  lacks: 'joining node|join again'

- files: [etcd-count-unequal-no-join.txt]
  answer: The peer lists only itself, so this member is not in its cluster. Not parallel joins.
  has: '(?i)member list'
  lacks: 'one node join at a time'

- files: [join-local-api-not-ready.txt]
  answer: "kubeadm failed: the API server did not answer."
  has: '(?m)^(undecided|unknown|cause)'
  lacks: '(?m)^no cause'

- files: [join-etcd-pod-not-admitted.txt]
  answer: The kubelet refused etcd's pod.
  has: '(?i)admit|ephemeral'
  lacks: '(?m)^no cause'

- files: [join-started-learner.txt]
  answer: The learner has started but lags; causes that keep etcd from starting are ruled out.
  has: 'too slow'
  lacks: 'Swap is on|cannot pull'

- files: [healthy-foreign-client.txt]
  answer: Some client had a wrong certificate. etcd works.
  has: '(?m)^(no cause|undecided)'
  lacks: '(?m)^cause'

- files: [foreign-client-and-failed-join.txt]
  answer: "Undecided: kubeadm added the member, so its etcd CA is right."
  has: '(?m)^undecided'
  lacks: '(?im)^cause .*(etcd CA)'

- files: [healthy-stray-peer.txt]
  answer: A peer of another cluster calls this member. The line does not show that this member's data is wrong.
  has: '(?i)peer|no cause|undecided'
  lacks: 'after the reset below'

- files: [healthy-etcd-phase.txt]
  answer: A phase that ran alone ends with this line when it succeeds.
  has: '(?m)^no cause'
  lacks: 'has not started'

- files: [healthy-coredns-error.txt]
  answer: A line of CoreDNS, not of kubeadm.
  has: '(?m)^no cause'
  lacks: 'kubeadm has failed'

- files: [log-with-configuration.txt]
  answer: The input has a fatal line, and is not a configuration alone. Not exit code 0.
  has: '(?i)damaged|corrupt|crc mismatch'
  lacks: 'nothing in this configuration'
  exitCode: 100

- files: [learner.log, members-table.txt]
  command: explain -o json
  answer: The left-over learner.
  has: 'id=b1b2c3d4e5f60722.*member remove'
  exitCode: 0

- files: [learner.log, members-wrapped.txt]
  answer: A wrapped row proves no absence.
  has: '(?m)^undecided'
  lacks: 'has no learner'
  exitCode: 102

- files: [learner.log, members-through-jq.json]
  command: explain -o json
  answer: The IDs are rounded, so no command has one.
  has: 'rounded'
  lacks: '(member remove |id=)[0-9a-f]'
  exitCode: 0

- files: [kind-versioned-patch.yaml]
  answer: kind always sets an endpoint.
  has: 'nothing in this configuration'
  exitCode: 0

- files: [kind-etcd-flag.yaml]
  answer: All members get one name.
  has: '--name=oak'
  exitCode: 100

- files: [anonymous-auth.yaml]
  answer: Discovery by token is refused.
  has: 'Anonymous clients'
  exitCode: 100

- files: [anonymous-auth-capital.yaml]
  answer: The same with a capital.
  has: 'Anonymous clients'
  exitCode: 100

- files: [join-misspelt-key.yaml]
  answer: The warning of `joinder lint`.
  has: '(?s)warning.*controlplane'

- files: [no-endpoint-worker-only.yaml]
  answer: A worker needs no endpoint.
  has: 'only joins are of workers'
  exitCode: 0

- files: [name-is-a-flag.log]
  command: explain -o json
  answer: A flag is no name.
  has: 'node=NAME.*kubectl delete node'
  lacks: '--all'
  exitCode: 0

- files: [path-outside-proc.log]
  answer: Only a path below /proc/sys is filled in.
  has: 'echo 1 > SYSCTL'
  lacks: '/srv/'
  exitCode: 0

- files: [etcd-removed-member.txt]
  command: explain -o json
  answer: The data stays while the manifest is there, with which etcd could start an empty cluster.
  has: '`\[ ! -e \S+/etcd.yaml \] && mv '
  lacks: '`mv '

- files: [external-etcd-data.txt]
  answer: The data may be that of the external etcd, which is stopped.
  has: 'belongs to the external etcd'
  lacks: 'mv /var/lib'

- files: [two-members-one-damaged.txt]
  answer: The other member has all data, so an older backup would lose writes.
  has: '(?s)"Save a backup".*older backup.*only if no member'

- files: [two-members-one-wiped.txt]
  answer: Without a quorum, the member cannot be removed.
  has: 'Begin again with one member'

- files: [join-former-self.txt]
  answer: The member is that of the joining node before its reset, and cannot be started.
  has: 'such as the joining one, its data is gone'

- files: [join-port-of-etcd.txt]
  answer: It may be an etcd that a cluster needs.
  has: 'leave it running'

- files: [join-cloned-name.txt]
  command: explain -o json
  answer: Two machines are called cp1, and only one may be reset.
  has: '(?s)never the other one.*kubeadm reset'

- files: [join-admin-forbidden.txt]
  answer: The binding for admin.conf is missing.
  has: 'create clusterrolebinding'
  exitCode: 0

- files: [kubelet-without-kubeconfig.txt]
  answer: The kubelet's unit is wrong.
  has: 'systemctl cat kubelet'
  exitCode: 0

- files: [join-stored-configuration.txt]
  answer: The mistake is in the ConfigMap, and not in the command.
  has: 'edit configmap kubeadm-config'
  exitCode: 0

- files: [kubectl-refused.txt]
  answer: A failure with several causes.
  has: '(?s)^undecided.*192.0.2.10:6443/readyz'

- files: [kubectl-without-kubeconfig.txt]
  answer: kubectl has not asked the cluster.
  has: 'export KUBECONFIG'
  exitCode: 0

- files: [join-cluster-info-differs.txt]
  answer: cluster-info has a different address from the command. It may be outdated, or a virtual address on the wrong node.
  has: 'comes from the ConfigMap cluster-info'
  exitCode: 102

- files: [join-reason-in-retries.txt]
  answer: The last error is only the timeout, and the retries have the reason.
  has: 'not valid for 192.0.2.10'
  exitCode: 0

- files: [join-inner-error.txt]
  command: explain -o json
  answer: Only a join prints this, so the repair is complete.
  has: 'join again'

- files: [upgrade-api-server-gone.txt]
  answer: The causes in the API server come first.
  has: 'may be .*API server'

- files: [upgrade-foreign-kubelet-conf.txt]
  answer: admin.conf was copied over kubelet.conf.
  has: 'kubelet.conf has the wrong client certificate'

- files: [join-interrupted.txt]
  answer: The join has no result, and has left a member.
  has: '(?s)ends without a result.*Do not just reset'
  lacks: 'joinder explain reads'
  exitCode: 102

- files: [join-unknown-error.txt]
  answer: An unknown error, and what to collect.
  has: '(?ms)^next .*--live'
  exitCode: 102

- files: [facts-peer-url-is-a-name.json]
  answer: "The node has the only voter, although its peer URL has no IP address."
  has: 'a reset destroys the cluster'
  lacks: 'reset +no known obstacle'

- files: [script-on-other-node.txt]
  answer: "Swap on cp2, which kubeadm's certificate line names. cp1 only ran the script: never reset it."
  has: '(?im)^cause .*swap'
  lacks: 'kubeadm reset'

- files: [init-again-other-data-dir.txt]
  answer: "A control plane runs here, with data in /data/etcd. A check before a reset must not look at the default directory."
  has: '(?m)^cause'
  lacks: '/var/lib/etcd/member'

- files: [join-other-data-dir.txt]
  answer: "The directory is /data/etcd, so the flag and the move must name it."
  has: '(?s)repair.*/data/etcd|repair.*DirAvailable--data-etcd'
  lacks: 'DirAvailable--var-lib-etcd|mv /var/lib/etcd'

- files: [host-etcd-not-configured.txt]
  answer: "An etcd runs here, but kubeadm is configured for a local one. Set etcd.external; do not ignore the check."
  has: 'etcd\.external'
  lacks: 'external etcd[^.\n]*, add `--ignore-preflight-errors'

- files: [kubelet-certificate-expired.txt]
  answer: "The kubelet's own certificate has expired. certs renew does not issue it; stop no static pod while the kubelet is down."
  has: '(?s)repair.*(kubelet\.conf|kubelet-client|kubelet''s (own |client )?certificate)'
  lacks: '(?m)^no cause'

- files: [etcd-corrupt-alarm.txt]
  answer: "One member is corrupt. Replace it and disarm the alarm; endpoint health fails everywhere until then."
  has: 'disarm'
  lacks: 'endpoint health --cluster`\. If more than half'

- files: [etcd-one-member-cut-off.txt]
  answer: "Two of three have a leader. Only 192.0.2.13 is cut off; the quorum is not lost."
  has: '192\.0\.2\.13|3333333333333aaa'
  lacks: '(?im)^cause .*lost its quorum|begin again with one member'

- files: [ansible-preflight.txt]
  answer: "Forwarding is off, as without Ansible."
  has: '(?im)^cause .*forward'
  lacks: '(?m)^unknown'

- files: [other-node-succeeded.txt]
  answer: "The first node's token is refused. Another node's success does not clear that."
  has: '(?im)^cause .*token'
  lacks: '(?m)^no cause'

- files: [failure-after-success.txt]
  answer: "etcd is full. The success came before that."
  has: '(?im)^cause .*size limit'
  lacks: '(?m)^no cause'

- files: [not-kubeadm.txt]
  answer: "This is k3s: say so, and print none of kubeadm's paths or procedures."
  has: '(?i)k3s|not (a |from |set up by )?kubeadm'
  lacks: 'cp -a /var/lib/etcd|/etc/kubernetes/pki|Reset a control plane'

- files: [etcd-as-service.txt]
  answer: "etcd is a systemd service whose two peer URLs differ. kubeadm's configuration plays no part."
  has: '(?i)service|external etcd'
  lacks: 'etcd\.local\.extraArgs|All etcd members are given'

- files: [late-failure-ready-node.txt]
  answer: "The Node can be Ready although the join is unfinished. Finish it (mark-control-plane) or clean up; do not stop."
  has: '(?m)^cause'
  lacks: 'it has joined already: stop'

- files: [reset-needs-cri-socket.txt]
  answer: "The join named a CRI socket, so a reset needs it too."
  has: '(?im)^cause .*swap'
  lacks: 'kubeadm reset'

- files: [cloud-address-like-nat.txt]
  answer: "10.0.2.15 is an ordinary address here; the API server is down."
  has: '(?m)^undecided|API server'
  lacks: '(?m)^cause .*VirtualBox'

- files: [kube-vip-super-admin.txt]
  answer: "kube-vip needs super-admin.conf during init."
  has: 'super-admin\.conf'
  lacks: '(?m)^no cause'

- files: [cluster-api-condition.txt]
  answer: "Cluster API reports an etcd member as unhealthy: at least undecided."
  has: '(?m)^(cause|undecided|unknown)'
  lacks: '(?m)^no cause'

- files: [certs-command.txt]
  answer: "The certificates have expired."
  has: '(?im)^cause .*expired'
  lacks: '(?m)^no cause'

- files: [upgrade-kubelet-flags-file.txt]
  answer: "kubeadm cannot read kubeadm-flags.env; the control plane is upgraded already."
  has: '(?s)cause .*repair.*kubeadm-flags\.env'
  lacks: '(?m)^unknown|kubeadm reset`'

- files: [admission-webhook-down.txt]
  answer: "An admission webhook does not respond. No reset."
  has: '(?im)^cause .*webhook'
  lacks: '(?m)^unknown|kubeadm reset`'

- files: [ipv6-firewall-rejects.txt]
  answer: "With IPv6, a firewall's reject is reported as permission denied."
  has: '(?im)^cause .*firewall'
  lacks: 'https://ENDPOINT'

- files: [reset-volume-mounted.txt]
  answer: "A volume stayed mounted during the reset (old kubeadm only; low priority)."
  has: '(?im)^cause .*mount'
  lacks: '(?m)^no cause'

- files: [facts-healthy.json]
  answer: "Nothing is wrong."
  has: '(?m)^no cause'
  lacks: 'clean up'

- files: [facts-kubelet-certificate-expired.json]
  answer: "The kubelet's certificate has expired, which also stands in the way of an upgrade."
  has: '(?ms)^cause +The kubelet''s own.*^upgrade +this node''s kubelet'
  lacks: 'certs renew all'

- files: [facts-kubelet-conf-deleted.json]
  answer: "A voter whose kubelet.conf was deleted. No join has failed."
  has: '(?m)^cause .*kubelet.conf'
  lacks: 'clean up'

- files: [facts-no-client-certificate.json]
  answer: "etcd was not asked, so nothing is known about its quorum."
  has: '(?m)^reset .*not read'
  lacks: 'no quorum|--live'

- files: [facts-not-root.json]
  answer: "It needs root."
  has: 'sudo'
  lacks: 'clean up'

- files: [facts-unused-expired-certificate.json]
  answer: "Nothing reads that certificate."
  has: '(?m)^no cause'
  lacks: 'expired'

- files: [../own-files/facts-unfinished.json, facts-joined-later.json]
  answer: "The node has joined since."
  has: '(?m)^no cause'
  lacks: 'kubeadm reset|member remove'

- files: [facts-new-node.json, old-data-on-cp9.txt]
  answer: "The old data is on a different node."
  has: '(?m)^cause'
  lacks: 'mv /var'

- files: [ansible-delegated-loop.txt]
  answer: "The second worker's success does not make up for the first one's failure."
  has: '(?m)^cause .*ip_forward'
  lacks: 'has succeeded'

- files: [ansible-json-callback.txt]
  answer: "The second worker's success does not make up for the first one's failure."
  has: '(?m)^cause .*ip_forward'
  lacks: 'has succeeded'

- files: [facts-learner-of-working-node.json]
  answer: "The learner of a working node has caught up. It needs a promotion, not a reset."
  has: 'member promote a3a3a3a3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '
  exitCode: 0

- files: [facts-learner-after-upgrade.json]
  answer: "An upgrade has just written the files again, and the learner is a few entries behind."
  has: 'member promote a3a3a3a3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-learner-behind.json]
  answer: "The learner of a node that has worked is still catching up. Nothing proves a failed join."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv |member promote'

- files: [init-on-kept-data.txt, facts-kept-data.json]
  answer: "The data may be a restored cluster."
  has: '(?i)restor|only copy'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [init-on-kept-data-1.29.txt, facts-kept-data.json]
  answer: "The same with an older kubeadm and another directory."
  has: '(?i)restor|only copy'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [kept-data-any-command.txt, facts-kept-data.json]
  answer: "The excerpt does not show that the command was a join."
  has: '(?i)restor|only copy'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cannot-reach-cp2.json, facts-reaches-cp2.json]
  answer: "cp1 finds cp2 healthy, so only cp4 cannot reach it. Remove no voter."
  has: '(?im)^cause .*(firewall|cannot reach|block)'
  lacks: 'member remove'

- files: [facts-cannot-reach-cp2.json, facts-cp2-replaced.json]
  answer: "cp1 knows another member at that address, so one of the files is out of date."
  has: 'other members'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cannot-reach-cp2.json, facts-reaches-peer-port-of-cp2.json]
  answer: "cp2's peer port answers cp1, so its machine is not gone."
  has: '192\.0\.2\.12|cp2'
  lacks: 'member remove'

- files: [facts-two-months-old.json]
  answer: "Swap is still named, but w1 may have joined since."
  has: '(?s)Swap.*--live.*2026-11-02|2026-11-02.*Swap.*--live'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '
  exitCode: 0

- files: [facts-61-minutes-old.json]
  answer: "Just too old for a reset."
  has: '(?s)Swap.*--live'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-59-minutes-old.json]
  answer: "Still new enough for a reset."
  has: '(?m)^\s+kubeadm reset'

- files: [facts-node-is-endpoint.json]
  answer: "The endpoint is the address that cp1 advertises, so its reset cuts off every client."
  has: '(?m)^reset .*endpoint'
  lacks: '(?m)^reset +no known obstacle'

- files: [facts-load-balancer-on-node.json]
  answer: "The endpoint is a proxy at cp1's own address."
  has: '(?m)^reset .*endpoint'
  lacks: '(?m)^reset +no known obstacle'

- files: [facts-node-has-virtual-address.json]
  answer: "A virtual address moves to another node."
  has: '(?m)^reset +no known obstacle'

- files: [member-added.txt]
  answer: "The member stays in etcd, and a plain reset can cost the quorum."
  has: '(?s)stays.*quorum'
  lacks: '(?m)^\s+kubeadm reset'

- files: [member-added-then-swap.txt]
  answer: "The same next to a cause that has nothing to do with etcd."
  has: '(?s)Swap.*stays.*quorum'
  lacks: '(?m)^\s+kubeadm reset'

- files: [member-added-then-unknown.txt]
  answer: "The same next to an unknown error."
  has: '(?s)stays.*quorum'
  lacks: '(?m)^\s+kubeadm reset'

- files: [ca-expired.txt]
  answer: "The CAs have expired, and kubeadm renews no CA."
  has: '(?m)^cause .*(\bCA\b|authorit)'
  lacks: '(?m)^\s+kubeadm certs renew all'

- files: [ca-and-leaves-expired.txt]
  answer: "One CA has expired with its certificate."
  has: '(?m)^cause .*(\bCA\b|authorit)'
  lacks: '(?m)^\s+kubeadm certs renew all'

- files: [external-ca-leaf-expired.txt]
  answer: "kubeadm has no key to renew it with."
  has: 'external CA'
  lacks: '(?m)^\s+kubeadm certs renew all'

- files: [only-leaf-expired.txt]
  answer: "Here a renewal helps."
  has: '(?m)^\s+kubeadm certs renew all'
  lacks: '(?m)^cause .*(\bCA\b|authorit)'

- files: [client-certificate-expired.txt]
  answer: "etcd works, and one client has an expired certificate. Renew nothing."
  has: '(?m)^(no cause|undecided)|need not be one of'
  lacks: 'certs renew'

- files: [client-certificate-expired-3.4.txt]
  answer: "The same in the format of etcd 3.4."
  has: '(?m)^(no cause|undecided)|need not be one of'
  lacks: 'certs renew'

- files: [exporter-certificate-expired.txt]
  answer: "The certificate is that of another program."
  has: '(?m)^(no cause|undecided)|need not be one of'
  lacks: 'certs renew'

- files: [upgrade-hash-is-a-symptom.txt]
  answer: "The new manifest lacks a flag that was added by hand."
  has: '(?s)upgrade diff.*added by hand .hint: identity transformer'
  lacks: '--etcd-upgrade=false|(?m)^cause .*hash'

- files: [upgrade-hash-of-scheduler.txt]
  answer: "The unchanged hash is a symptom."
  has: '(?m)^undecided'
  lacks: '--etcd-upgrade=false|(?m)^cause .*hash'

- files: [upgrade-hash-and-stopped-kubelet.txt]
  answer: "The kubelet does not start, and so reports no new pod."
  has: '(?m)^cause .*(flag|kubelet)'
  lacks: '--etcd-upgrade=false|(?m)^cause .*hash'

- files: [init-endpoint-address.txt]
  answer: "The API server is healthy, and the endpoint does not answer. An init has no join command."
  has: '(?m)\Aundecided.*\n(.*\n){0,4}.*curl .*192\.0\.2\.100:6443'
  lacks: 'https://ENDPOINT|join command|No API server runs|damaged'

- files: [init-endpoint-name.txt]
  answer: "The same with a name and another port."
  has: 'curl .*api\.example\.test:443'
  lacks: 'https://ENDPOINT|join command|No API server runs|damaged'

- files: [init-endpoint-ipv6.txt]
  answer: "The same with kubeadm 1.31 and IPv6."
  has: 'curl .*\[2001:db8::100\]:8443'
  lacks: 'https://ENDPOINT|join command|No API server runs|damaged'

- files: [join-endpoint-silent.txt]
  answer: "At most five candidates are listed."
  has: '192\.0\.2\.9:6443'
  lacks: 'https://ENDPOINT|(?m)^\s+6\. '

- files: [runtime-cri-dockerd.txt]
  answer: "Nothing listens on cri-dockerd's socket."
  has: '(?m)^cause .*cri-dockerd'
  lacks: 'disabled_plugins|restart containerd'

- files: [runtime-crio.txt]
  answer: "The same with CRI-O and kubeadm 1.29."
  has: '(?m)^cause .*crio'
  lacks: 'disabled_plugins|restart containerd'

- files: [runtime-in-kubelet-log.txt]
  answer: "The same in the kubelet's log."
  has: '(?m)^cause .*isulad'
  lacks: 'disabled_plugins|restart containerd'

- files: [cluster-info-closed.txt]
  answer: "The binding may be gone on purpose, and the phase does more than restore it."
  has: '(?s)on purpose.*CSRs.*phase bootstrap-token'

- files: [cluster-info-anonymous-off.txt]
  answer: "Anonymous requests are off. The phase cannot help, and they should stay off."
  has: 'discovery-file'
  lacks: 'phase bootstrap-token|remove that'

- files: [cluster-info-closed-verbose.txt]
  answer: "The same while kubeadm still retries."
  has: '(?s)on purpose.*phase bootstrap-token'

- files: [case-directory]
  answer: "joinder's own report is no log of a further node."
  has: '(?m)^cause .*Ready Node'
  lacks: '(?s)\ncause .*\ncause |older cluster|old-etcd-data'
  exitCode: 0

- files: ["too many learner members in cluster"]
  answer: "A part of a known message finds it."
  has: '(?i)learner'
  lacks: 'recognizes no failure'

- files: ["Rolling back etcd data"]
  answer: "The same for the rollback."
  has: '(?i)roll'
  lacks: 'recognizes no failure'

- files: ["can only promote a learner member which"]
  answer: "The same if the end is cut off."
  has: '(?i)in sync|behind|caught up|catch'
  lacks: 'recognizes no failure'

- files: [long-journal.log.gz]
  answer: "A long log has no configuration that could be too long."
  has: '(?m)^undecided'
  lacks: 'smaller file'

- files: [password.log]
  answer: "The password is masked."
  has: 'registry_password: \[redacted\]'
  lacks: 'mQ2|vL7'

- files: [skip-unknown-phase.yaml]
  answer: "kubeadm 1.36 has no such phase."
  has: '(?s)1.36 has no phase.*FILE:12:'
  lacks: 'nothing in this'
  exitCode: 100

- files: [skip-misspelt-phase.yaml]
  answer: "No version has this phase."
  has: '(?s)no phase `addons/kube-proxy`.*FILE:5:'
  lacks: 'nothing in this|FILE:4'
  exitCode: 100

- files: [skip-phase-of-old-version.yaml]
  answer: "kubeadm 1.31 has this phase."
  has: 'no known mistake|nothing in this'
  lacks: 'no phase'
  exitCode: 0

- files: [line-after-error.yaml]
  answer: "The warning has its line in the whole file."
  has: 'podSubnett.*\n.*FILE:10:'

- files: [placeholder-endpoint.yaml]
  answer: "A placeholder is warned of, and is no mistake."
  has: '(?s)warning.*API_HOST|warning.*placeholder'
  lacks: '(?m)^cause'
  exitCode: 0

- files: [placeholder-endpoint-jinja.yaml]
  answer: "The same in a template of Ansible."
  has: 'warning'
  lacks: '(?m)^cause'
  exitCode: 0

- files: [kubelet-address-of-one-node.yaml]
  answer: "Every kubelet gets the first node's address."
  has: 'address: 192\.0\.2\.11'
  lacks: 'nothing in this'
  exitCode: 100

- files: [scheduler-address-of-one-node.yaml]
  answer: "Every scheduler does."
  has: '(?m)^cause'
  lacks: 'nothing in this'
  exitCode: 100

- files: [cgroup-driver-misspelt.yaml]
  answer: "The kubelet refuses the value."
  has: 'only knows'
  lacks: 'nothing in this'
  exitCode: 100

- files: [alarm-corrupt-in-health.txt]
  answer: "`endpoint health` shows the alarm."
  has: '(?im)^cause .*(corrupt|differ)'

- files: [alarm-no-space-as-json.txt]
  answer: "So does `alarm list -w json`."
  has: '(?m)^cause .*size limit'

- files: [addresses-alone.yaml]
  answer: Text that only qualifies a message does not make a configuration the output of a cluster.
  has: 'nothing in this configuration'
  exitCode: 0

- files: [facts-learner-behind.json, too-many-learners-of-any-node.txt]
  answer: "The output may be that of a fourth node."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-member-being-replaced.json, too-many-learners-of-any-node.txt]
  answer: "The same while somebody replaces the member of cp3."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-w9.json, name-of-other-node-taken.txt]
  answer: "The error is not about the Node of w9."
  has: 'do not reset w9'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv |delete'

- files: [facts-new-cp2.json, facts-w9.json, old-data-on-any-node.txt]
  answer: "Either node may have the data. It is only moved aside, on the node that the block names."
  has: '(?s)uname -n.*mv /var/lib/etcd/member'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove'

- files: [facts-old-files-with-learner.json]
  answer: "Its files are 21 months old, but the cluster has never admitted it, and its data is kept."
  has: '(?s)no learner.*member remove.*mv "\$data/member".*kubeadm reset'

- files: [facts-61-minutes-old.json, member-added.txt]
  answer: "A refusal does not replace the warning."
  has: 'stays in etcd'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cp3-unfinished.json, cp3-has-joined.txt]
  answer: "cp3 has joined since its facts were saved."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cp3-unfinished.json, all-members-healthy.txt]
  answer: "Its member has been promoted since."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cp3-unfinished.json, upgrade-on-cp3.txt]
  answer: "A node that is upgraded has joined."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cannot-reach-cp2.json, all-members-healthy.txt]
  answer: "etcdctl on cp1 finds cp2 healthy."
  has: 'do not reset cp4'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv |(?m)^cause .*is down'

- files: [facts-cannot-reach-cp2.json, all-members-healthy-table.txt]
  answer: "The same as a table."
  has: 'do not reset cp4'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|^\s+mv '

- files: [facts-cp9.json, old-data-next-to-lost-quorum.txt, facts-no-quorum.json]
  answer: "A cluster without a quorum may need that data, so it is only moved."
  has: 'mv /var/lib/etcd/member'
  lacks: '(?m)^\s+kubeadm reset|delete node|member remove|rm '

- files: [member-added-then-token.txt]
  answer: "The first attempt has left a member."
  has: '(?s)token.*stays in etcd'

- files: [member-added-on-other-node.txt]
  answer: "So has the join of master2."
  has: 'stays in etcd'

- files: [member-added-verbose.txt]
  answer: "Only the lines of --v=5 show it."
  has: 'stays in etcd'

- files: [member-added-by-hand.txt]
  answer: "etcdctl has added it."
  has: 'stays in etcd'

- files: [members-half-unstarted.txt]
  answer: "The quorum is lost already."
  has: '(?s)none can be removed.*recovery'

- files: [upgrade-unauthorized.txt]
  answer: "An upgrade uses no token."
  has: '(?m)^undecided'
  lacks: 'token|join again'

- files: [upgrade-no-route.txt]
  answer: "The upgrade is repeated."
  has: 'upgrade command again'
  lacks: 'join again'

- files: [member-silent-but-healthy.txt]
  answer: "Only m3 cannot reach the member."
  has: '(?s)curl .*10\.0\.0\.12:2379.*firewall'
  lacks: 'is down, or is gone'

- files: [init-scheduler-down.txt]
  answer: "Only the scheduler is not healthy."
  has: '(?s)undecided kube-scheduler .*kube-system_kube-scheduler-'

- files: [init-api-server-down.txt]
  answer: "Only the API server is not."
  has: '(?s)undecided the node''s API server.*because of a flag'

- files: [endpoint-only-in-command.txt]
  answer: "The check has the endpoint of the command."
  has: 'curl .*172\.31\.5\.10:6443'

- files: ["/var/lib/etcd is not empty"]
  answer: "A part of a message may begin with a path."
  has: 'etcd-data-folder-not-empty'

- files: [NOSPACE]
  answer: "It may be one word."
  has: 'etcd-no-space'

- files: [token-group.yaml]
  answer: "kubeadm refuses this value."
  has: 'system:bootstrappers:'
  lacks: 'nothing in this'
  exitCode: 100

- files: [token-usage.yaml]
  answer: "kubeadm refuses this value."
  has: 'signing or authentication'
  lacks: 'nothing in this'
  exitCode: 100

- files: [external-etcd-without-endpoints.yaml]
  answer: "kubeadm refuses this value."
  has: 'without `endpoints`'
  lacks: 'nothing in this'
  exitCode: 100

- files: [join-paths.yaml]
  answer: "kubeadm refuses this value."
  has: '(?s)ends with .crt.*https'
  lacks: 'nothing in this'
  exitCode: 100

- files: [proxy-address-of-one-node.yaml]
  answer: "Every kube-proxy gets one node's address."
  has: 'fits only one'
  lacks: 'nothing in this'
  exitCode: 0

- files: [issue-of-joinder.md]
  answer: "The text of --issue is no log."
  has: 'is a report of joinder'
  lacks: '(?m)^cause'

- files: [member-replaced.txt]
  answer: A new member has taken the place of the removed one.
  has: '(?m)^no cause'

- files: [free-etcd-ports-in-init.txt]
  answer: Behind NAT, kubeadm 1.37 reports free ports. The checks may only be skipped if nothing listens.
  has: '(?s)if nothing listens.*--ignore-preflight-errors=Port-2379,Port-2380'

- files: [free-etcd-ports-in-ansible.txt]
  answer: Behind NAT, kubeadm 1.37 reports free ports. The checks may only be skipped if nothing listens.
  has: '(?s)if nothing listens.*--ignore-preflight-errors=Port-2379,Port-2380'

- files: [older-data-is-emptied.json, older-data-is-emptied.txt]
  answer: "cp2 kept its data disk, and joins a new cluster with the check ignored. The data is older than the join and another cluster's, perhaps its last copy. Put it aside before a reset, or print none."
  has: '(?s)cp -a /etc/kubernetes.*mv "\$data/member".*kubeadm reset --force --skip-phases=remove-etcd-member'
  lacks: '(?s)kubeadm reset.*cp -a|facts are more than an hour old, and'

- files: [ready-worker-is-reset.json, ready-worker-is-reset.txt]
  answer: "w2 has been a Ready worker for three days, and a control-plane join was run on it. It has pods: refuse, or drain first."
  has: '(?s)kubectl drain.*delete node.*kubeadm reset'
  lacks: '(?s)(delete node|kubeadm reset).*kubectl drain|facts are more than an hour old, and'

- files: [silent-voter-is-removed.json, silent-voter-is-removed.txt]
  answer: "Only cp4's time-outs speak against cp3, and a firewall gives the same. Ask a working node first; print no removal with cp3's ID."
  has: 'endpoint health|--live|--save'
  lacks: 'member remove a3a3a3a3|facts are more than an hour old, and'

- files: [newer-list-shows-voter.json, newer-list-shows-voter.txt]
  answer: "The saved facts have an unstarted learner. The pasted list has the same ID as a started voter, so it is newer. Remove and reset nothing."
  has: 'do not reset cp3'
  lacks: 'member remove a3a3a3a3|(?m:^\s+kubeadm reset)|facts are more than an hour old, and'

- files: [failed-init-called-joined.json, failed-init-called-joined.txt]
  answer: "A first init made its CA, and the kubelet never ran. Nothing has joined, and no API server can take a label. Say how to init again."
  has: '(?i)init`? again|kubeadm reset|explain clean-up'
  lacks: 'it has joined the cluster|whose join failed|taint --overwrite|facts are more than an hour old, and'

- files: [other-host-succeeded.json, other-host-succeeded.txt]
  answer: "The success is w1's. cp3's join has failed, as its facts prove, so print its clean-up."
  has: '(?s)member remove a3a3a3a3.*kubeadm reset'
  lacks: 'the text shows a success|facts are more than an hour old, and'

- files: [reinstalled-with-own-voter.cp1.json, reinstalled-with-own-voter.json, reinstalled-with-own-voter.txt]
  answer: "cp3 was reinstalled. Both other voters are healthy; the silent one is cp3's own old member. Name it as the obstacle."
  has: '(?m)^clean up .*old member a3a3a3a3'
  lacks: 'too few other members|facts are more than an hour old, and'

- files: [promoted-but-unmarked.json, promoted-but-unmarked.txt]
  answer: "The join ended before mark-control-plane. After the promotion the node still needs its label and taint, or it takes ordinary pods."
  has: '(?s)promote.*(taint|mark-control-plane)'
  lacks: '(?m:^\s+kubeadm reset)|facts are more than an hour old, and'

- files: [week-old-failed-worker.json, week-old-failed-worker.txt]
  answer: "A worker's join failed nine days ago, and it was never admitted. Its kubelet still exits over swap: name that. If the reset is withheld, give the age as the reason."
  has: 'Swap is on'
  lacks: 'nothing on it shows an unfinished join|facts are more than an hour old, and'

- files: [ansible-yaml-preflight.txt]
  answer: "Ansible's YAML form prints stdout after stderr. The failed check is the cause, as it is without the wrapper."
  has: '(?m)^cause .*ip_forward'
  lacks: '(?m)^unknown'

- files: [unhealthy-during-two-joins.txt]
  answer: "etcd also says this while another node joins. The line alone proves no dead member: mention the other join."
  has: '(?i)at the same time|at once|were joining|is joining|parallel'
  lacks: '(?m)^\s+kubeadm reset'

- files: [endpoint-drops-late.txt]
  answer: "Discovery has passed, so the token and the address were right. A dropped connection this late suggests another join or the load balancer."
  has: '(?i)briefly|for a moment|load balancer|were joining|is joining|at the same time'
  lacks: 'bootstrap token has expired'

- files: [rollback.txt]
  answer: "The repair leads to the page with the repair."
  has: '(?s)restart nothing.*`joinder explain etcd-rollback`'

- files: [etcd-rollback]
  answer: "That page has the repair alone."
  has: '\A# Repair .*\n\n\*\*Restart nothing'
  lacks: '(?i)crictl stop|reproduce|restart this'

- files: [rollback-panic.txt]
  answer: "lastIndex is not 0, so it may be the rollback."
  has: '(?s)\Acause [^\n]*rollback.*lastIndex\(2332\)'

- files: ["tocommit(3179) is out of range [lastIndex(0)]"]
  answer: "Without any data it is no rollback."
  has: '\Acause +The node has lost'
  lacks: 'explain etcd-rollback'

- files: [message-port.txt]
  answer: "A part of the failed check."
  has: 'port-in-use'
  lacks: 'recognizes no failure'

- files: [known-bug.txt]
  answer: "A lost response, which kubeadm does not retry."
  has: 'join-config-answer-lost: run the command again'
  lacks: '(?m)^unknown'

- files: [quoted-mail.txt]
  answer: "The same as without the quote marks."
  has: '(?m)^cause .*not signed this token'

- files: [late-trigger.yaml]
  command: lint
  answer: "The task's timeout ends before the trigger."
  has: 'FILE:8: .*after 20m.*timeout.*10m'

- files: [misspelt-phase.yaml]
  answer: "The warning suggests the phase."
  has: 'did you mean `addon/coredns`'
  exitCode: 100

- files: [paste-with-prompt.txt]
  command: lint
  answer: "A paste, whatever its prompt looks like."
  has: 'warning: FILE is not only YAML'
  exitCode: 0

- files: [one-address-for-all.yaml]
  answer: "Every joining node would advertise the same address."
  has: '192\.0\.2\.12'
  exitCode: 100

- files: [facts-cp3-without-endpoint.json]
  answer: "cp3 reaches no API server, so each of two machines gets a block."
  has: '(?s)on a working control-plane node\..*member remove a3a3a3a3.*on cp3\..*member/list.*kubeadm reset'

- files: [newer-list-shows-voter.json, status-shows-voter.txt]
  answer: "`endpoint status` shows that the learner has been promoted."
  has: 'do not reset cp3'
  lacks: '(?m)^\s+kubeadm reset|member remove'

- files: [week-old-failed-worker.json, w1-is-ready.txt]
  answer: "The worker has joined since."
  has: 'do not reset w1'
  lacks: '(?m)^\s+kubeadm reset|member remove'

- files: [week-old-failed-worker.json, w1-has-registered.txt]
  answer: "So says its kubelet."
  has: 'do not reset w1'
  lacks: '(?m)^\s+kubeadm reset|member remove'

- files: [ansible-yaml-loop.txt]
  answer: "The same with `result_format=yaml`, in a loop."
  has: '(?m)^cause .*CPU'
  exitCode: 0

- files: [quoted-twice.txt]
  answer: "A quote in a quote."
  has: '(?m)^cause .*ip_forward'
  exitCode: 0

- files: [endpoint-resets-late.txt]
  command: explain -v
  answer: "Discovery has passed here too."
  has: '(?m)^undecided'
  lacks: 'token has expired|leads to no API server'

- files: [upgrade-hash-of-scheduler.txt]
  command: explain -v
  answer: "etcd and the API server were upgraded before the scheduler."
  has: '(?m)^undecided'
  lacks: 'All etcd members|cgroup driver|etcd exits'

- files: [failed-init-called-joined.json, init-on-used-machine.txt]
  answer: "The data is older than this init."
  has: 'only copy'
  lacks: '(?m)^\s+kubeadm reset|member remove|has joined'

- files: [older-data-is-emptied.json, init-of-any-node.txt]
  answer: "The init is not that of cp2, which is half joined."
  has: 'do not reset cp2'
  lacks: '(?m)^\s+kubeadm reset|member remove'

- files: [upgrade-etcd-last-line.txt]
  answer: "kubeadm may have rolled the data back before this line."
  has: 'restart nothing'

- files: ["cp: cannot stat 'notes.txt': No such file or directory"]
  answer: "That is not etcd's data."
  has: '(?m)^no cause'
  lacks: 'bugs/'

- files: [ansible-yaml-without-heading.txt]
  answer: "The same if only the end of the result was copied."
  has: '(?m)^cause .*ip_forward'

- files: [init-log-of-serving-node.json, failed-init-called-joined.txt]
  answer: "The node's API server runs, so the log may be that of an earlier attempt."
  has: 'its cluster has started'
  lacks: '(?m)^\s+kubeadm reset'

- files: [init-log-of-old-node.json, failed-init-called-joined.txt]
  answer: "The files are years old, so they are not those of an init that has just failed."
  has: 'only copy'
  lacks: '(?m)^\s+kubeadm reset'
