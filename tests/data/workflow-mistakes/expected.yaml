# Workflows that would do harm or test something else, each with its right answer (model-labelled).

- files: [install-inventory-joined-flag.yaml]
  answer: Refused, as -i is.
  has: 'its own inventory'
  exitCode: 3

- files: [install-inventory-launcher.yaml]
  answer: Refused, as without the launcher.
  has: 'its own inventory'
  exitCode: 3

- files: [install-inventory-shell.yaml]
  answer: Refused, as without the shell.
  has: 'its own inventory'
  exitCode: 3

- files: [install-sudo.yaml]
  answer: Refused, because sudo drops the inventory.
  has: 'sudo drops ANSIBLE_INVENTORY'
  exitCode: 3

- files: [install-inventory-variable.yaml, install-inventory-variable-in-script.yaml, install-inventory-without-shell.yaml]
  answer: Refused, because joinder's variable does not give the inventory.
  has: 'with its own inventory'
  exitCode: 3

- files: [install-inventory-without-plugin.yaml]
  answer: Refused, because nothing would keep Ansible from the hosts of the second inventory.
  has: 'with its own inventory'
  exitCode: 3

- files: [install-sudo-variable.yaml, install-env-cleared.yaml, install-env-unset.yaml]
  answer: Refused, whichever of joinder's variables the command mentions.
  has: '(sudo|env) drops ANSIBLE_INVENTORY'
  exitCode: 3

- files: [join-flag.yaml]
  answer: Refused, with the key that stands for the flag.
  has: 'controlPlane\.localAPIEndpoint\.advertiseAddress'
  exitCode: 3

- files: [join-flag-in-group.yaml]
  answer: Refused, although the task expects another error.
  has: 'controlPlane\.certificateKey'
  exitCode: 3

- files: [secret-ansible-pass.yaml]
  answer: The password is masked.
  has: 'pass=\[redacted\]'
  lacks: 'madeUp'
  exitCode: 0

- files: [secret-forms.yaml]
  command: run --list -o json
  answer: Each value is masked.
  has: 'redacted'
  lacks: 'madeUp'
  exitCode: 0

- files: [unused-matrix.yaml]
  answer: The cases do not run the versions in their names.
  has: 'FILE:3: the axis `kubernetes` does not set the version'
  exitCode: 0

- files: [unused-variable.yaml]
  command: run --dry-run --kubernetes v1.35
  answer: The flag sets the version.
  has: 'v1\.35'
  lacks: 'v1\.36'
  exitCode: 0

- files: [harmless.yaml]
  command: lint
  answer: No warning.
  has: '1 case'
  lacks: 'warning'
  exitCode: 0

- files: [traps.yaml]
  command: lint
  answer: An unused axis.
  has: 'FILE:2: nothing reads the axis `order`'
  exitCode: 0

- files: [traps.yaml]
  command: lint
  answer: A worker has no etcd.
  has: 'a worker skips the phase "etcd-join"'
  exitCode: 0

- files: [traps.yaml]
  command: lint
  answer: Too few nodes.
  has: '(?s)FILE:11: `voters` expects 3.*only 2.*FILE:12: `ready` expects 4.*only 3'
  exitCode: 0

- files: [unexpanded.yaml]
  command: lint
  answer: The programs would get the names of the variables.
  has: '(?s)FILE:4: no shell expands \$CLUSTER_ENDPOINT.*\.cluster\.endpoint\.host.*FILE:5: no shell expands \$CLUSTER_CONTROL_PLANES.*FILE:6: no shell expands \$ARTIFACTS.*FILE:7: no shell expands \$SUFFIX.*FILE:8: no shell expands \$FIRST.*FILE:9: no shell expands \$SECOND'
  exitCode: 0

- files: [expanded.yaml]
  command: lint
  answer: Something expands each of them, or it is not a variable.
  has: '1 case'
  lacks: 'warning'
  exitCode: 0

- files: [version-only-in-tasks.yaml]
  command: run --dry-run --kubernetes v1.35
  answer: Refused, because the nodes would have the default version.
  has: 'the nodes would not get that version'
  exitCode: 3

- files: [install-plugin-replaced.yaml]
  answer: Refused, because nothing would keep Ansible on the test nodes.
  has: 'this replaces the plugin'
  exitCode: 3

- files: [callers-kubeconfig.yaml]
  answer: Refused, because kubectl would reach the cluster of the user.
  has: '(?s)is your own kubeconfig.*--> FILE:4:.*`.env.OWN_KUBECONFIG`'
  exitCode: 3

- files: [callers-kubeconfig-unset.yaml]
  answer: Setting the variable is only a remedy for those who mean another cluster.
  has: "if the workflow creates nodes.*commands get the test cluster's.*for another cluster, export it"
  lacks: 'set it,'
  exitCode: 3

- files: [fixed-image.yaml]
  answer: Both cases would test the same image.
  has: '(?s)because `image` does.*its tag says v1.35.0, not v1.37'
  exitCode: 0

- files: [no-version.yaml]
  command: lint
  answer: "The help says what to add."
  has: 'version: 2'
  exitCode: 3

- files: [etcd-flags-of-one-node.yaml]
  command: lint
  answer: The flags get the same warnings as in a file of their own.
  has: '(?s)FILE:6: every etcd gets `--advertise-client-urls.*--initial-advertise-peer-urls.*--initial-cluster=.*--name=node-a'
  exitCode: 0

- files: [refusal-is-expected.yaml]
  command: lint
  answer: The wrong phase is the point of the workflow, but the misspelt key is not.
  has: 'FILE:10: `timeout` is no key here.*did you mean `timeouts`'
  lacks: 'check-ectd'
  exitCode: 0

- files: [file-that-kubeadm-refuses.yaml]
  command: lint
  answer: The file of a workflow is checked as it is alone.
  has: 'error: kubeadm refuses this, because it is not a token'
  exitCode: 3

- files: [stacked-etcd-settings.yaml]
  command: run --dry-run --config ../config-mistakes/external-etcd-and-audit.yaml
  answer: kubeadm would get both kinds of etcd.
  has: 'the cluster has an external etcd, but `kubeadm` configures'
  exitCode: 3

- files: [capi-with-settings.yaml]
  command: lint
  answer: Cluster API has a field for each of these settings.
  has: '1 case, 1 task'
  lacks: 'warning'
  exitCode: 0

- files: [two-voters.yaml]
  command: run --dry-run --config ../config-mistakes/external-etcd-and-audit.yaml
  answer: The run would fail whatever kubeadm does.
  has: 'external etcd, which has 3 voters'
  exitCode: 3

- files: [cluster-without-init.yaml]
  answer: Refused, because its script would get the user's kubeconfig.
  has: '(?s)`cluster.controlPlanes` would be ignored.*KUBECONFIG.*--> FILE:2:.*`init` or `create`'
  exitCode: 3

- files: [cluster-of-command.yaml]
  answer: These keys apply to a watched cluster, whose versions are known after its creation.
  has: 'e2e'
  exitCode: 0

- files: [when-before-any-cluster.yaml]
  answer: Refused, because its only task would always be skipped.
  has: '(?s)needs the version of Kubernetes.*--> FILE:4:'
  exitCode: 3

- files: [when-etcd-only.yaml]
  answer: etcd alone has a version of etcd, but none of Kubernetes.
  has: '(?s)--> FILE:4:.*--> FILE:5:'
  lacks: 'FILE:6:'
  exitCode: 3

- files: [known-bad-without-error.yaml]
  answer: Refused, because any failure of the task would pass.
  has: '(?s)which error it accepts.*FILE:3:.*FILE:4:'
  exitCode: 3

- files: [lifecycle/upgrade]
  command: run --dry-run --kubernetes v1.37
  answer: Refused, because it would upgrade from 1.37 to 1.37.
  has: '(?s)from v1.36 to v1.37, but the cluster would already start with v1.37.*--var'
  exitCode: 2

- files: [upgrade-from-variable.yaml]
  command: run --dry-run --kubernetes v1.37.1
  answer: The same if the flag sets a variable.
  has: 'would already start with v1.37.1'
  exitCode: 2

- files: [bugs/foreign-pod-rolls-back]
  command: run --dry-run --kubernetes v1.36
  answer: The same if the flag sets the version after the upgrade.
  has: 'would already start with v1.36'
  exitCode: 2

- files: [lifecycle/upgrade]
  command: run --dry-run --kubernetes v1.37 --var to=v1.37
  answer: The user has asked for both versions.
  has: 'upgrade'
  exitCode: 0

- files: [bugs/rollback-loses-writes, lifecycle/upgrade]
  command: run --dry-run --kubernetes v1.36.1
  answer: One upgrade is written to keep its version, and the other still changes it.
  has: 'upgrade'
  exitCode: 0

- files: [lifecycle/upgrade]
  command: run --dry-run --kubelet /bin/true --etcd /bin/true
  answer: Refused, because the new version would have the release's binaries.
  has: '(?s)not that of --kubelet.*not that of --etcd.*--upgrade-image'
  exitCode: 2

- files: [lifecycle/upgrade]
  command: run --dry-run --kubelet /bin/true --upgrade-image mine:1
  answer: The user has said what replaces the binary.
  has: 'upgrade'
  exitCode: 0

- files: [values-in-quotes.yaml]
  answer: Quotes do not change a number or a boolean, and a summary may be empty.
  has: 'control-plane-2'
  lacks: 'warning|error:'
  exitCode: 0

- files: [explore/upgrade]
  command: run --dry-run --var from=v1.37
  answer: Refused, because the variable has changed only the version before the upgrade.
  has: 'would already start with v1.37'
  exitCode: 2

- files: [upgrade, v1.36.3]
  command: explore --dry-run --var from=v1.36.3
  answer: The user has asked for both versions.
  has: 'injects faults'
  exitCode: 0
