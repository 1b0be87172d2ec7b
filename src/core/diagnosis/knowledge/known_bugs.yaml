# The messages of the workflows in workflows/bugs. A test finds each bug by its message in docs/results/known-bugs.md.
# A pattern needs enough text to be rare: a user who gives only a part of it finds it anyway. No workaround destroys anything.

- {name: promote-answer-lost, messages: &promote ["can only promote a learner member !! which"], workaround: &upgrade use a kubeadm with the fix}
- {name: rerun-on-voter, messages: *promote, workaround: *upgrade}
- {name: add-answer-lost, messages: [Peer URLs already exists], workaround: *upgrade}
- {name: list-answer-lost, messages: ["manifest file: context deadline exceeded"], workaround: *upgrade}
- {name: reset-list-answer-lost, messages: [Failed to remove etcd member], workaround: &member-first "take the member out of etcd first, as `joinder explain recovery` shows"}
- {name: never-starts, messages: [can only promote a learner member which is in sync with leader], workaround: read the log of the new etcd}
- {name: learner-asked, messages: [rpc not supported for learner], workaround: it does no harm}
- {name: rollback-when-full, messages: &tocommit ["tocommit(…) is out of range"], workaround: &rollback "follow `joinder explain etcd-rollback`"}
- {name: etcd-rollback, messages: *tocommit, workaround: *rollback}
- {name: rollback-interrupted, messages: [failed to purge wal file], workaround: *rollback}
- {name: backup-under-load, messages: ["cp: cannot stat … /member/"], workaround: &again run the command again}
- {name: upgrade-with-one-down, messages: [timeout waiting for etcd cluster to be available], workaround: upgrade only while all members are healthy}
- {name: free-port-in-use, messages: [Port 2379 is in use], workaround: "see `joinder explain port-in-use`"}
- {name: promotion-lost-on-upgrade, messages: &learners [too many learner members in cluster], workaround: "see `joinder explain promotion-lost-on-upgrade`"}

- {name: reset-after-failed-join, messages: &unread ["[reset] Unable to fetch the kubeadm-config ConfigMap"], workaround: *member-first}
- {name: reset-while-api-is-away, messages: *unread, workaround: *member-first}
- {name: reset-read-refused, messages: *unread, workaround: *member-first}
- {name: foreign-pod-rolls-back, messages: ['version "3.7.0" is not supported'], workaround: "let no Pending pod have the label `component=etcd` during an upgrade"}
- name: killed-between-renames
  messages: ["failed to get config map … connection refused"]
  workaround: "if the API server's manifest is missing after an upgrade, copy it back, as `joinder explain recovery` shows"
- {name: backup-is-torn, messages: [etcdutl snapshot status … panic], workaround: save a backup before the upgrade}
- {name: corefile-answer-lost, messages: [The existing CoreDNS Corefile configuration has been retained], workaround: "run `kubeadm upgrade node phase addon coredns`"}
- {name: join-read-refused, messages: [error downloading the secret, cannot get Node], workaround: "clean up, and join again"}
- {name: join-config-answer-lost, messages: [failed to get component configs], workaround: *again}
- {name: reset-keeps-etcd-data, messages: [No etcd config found. Assuming external etcd], workaround: "with stacked etcd, see `joinder explain etcd-data-folder-not-empty`"}
- {name: init-read-refused, messages: [error execution phase addon/coredns, error to get token reference], workaround: "after an init, run the remaining phases with `kubeadm init phase`"}
- {name: upgrade-job-answer-lost, messages: [upgrade-health-check … already exists], workaround: *again}
- {name: upgrade-config-answer-lost, messages: [could not download the … configuration], workaround: *again}
- {name: upgrade-read-refused, messages: ["[upgrade/versions] FATAL", "[ERROR CoreDNSMigration]", failed to get corresponding node], workaround: *again}
- {name: upgrade-addon-refused, messages: [error execution phase addon/], workaround: "after an upgrade, run the command again"}
- {name: member-leaves-during-join, messages: &unequal [member count is unequal], workaround: change one member at a time}
- {name: token-ends-during-join, messages: [failed while waiting for TLS bootstrap], workaround: "clean up, and join with a new token"}
- {name: init-waits-one-minute, messages: [unable to create ClusterRoleBinding], workaround: "raise `timeouts.kubernetesAPICall`"}
- {name: patched-healthz-port, messages: ["127.0.0.1:10248/healthz"], workaround: "set `healthzPort` in the `KubeletConfiguration`, and not with a patch"}
- {name: printed-manifest-invalid, messages: [invalid Yaml document separator], workaround: print the manifests without patches}
- {name: upgrade-without-coredns, messages: ["start version '' not supported"], workaround: "add `--ignore-preflight-errors=CoreDNSUnsupportedPlugins,CoreDNSMigration`"}
- {name: upgrade-panics, messages: ["index out of range [0] with length 0"], workaround: "if `kubeadm upgrade` has panicked, restore etcd's manifest"}

- {name: orphan-learner, messages: *learners, workaround: "see `joinder explain orphan-learner`"}
- {name: late-for-the-slot, messages: *learners, workaround: "raise `timeouts.etcdAPICall`"}
- {name: reset-takes-quorum, messages: ["[reset] … failed to get node registration"], workaround: *member-first}
- {name: janitor, messages: ["failed to get member … status: member … not found"], workaround: let a cleanup job wait 20 s before it takes out a member without a name}
- {name: frozen-initial-cluster, messages: *unequal, workaround: keep etcd's default of one learner}
- {name: some-max-learners, messages: ["panic: failed to update; member unknown"], workaround: "set `max-learners` on all members or on none"}
- {name: two-adds, messages: ["MemberAdd … context deadline exceeded"], workaround: "give each request its own timeout, read the member list, and try again"}
