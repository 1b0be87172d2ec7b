# Users' files, each with its right answer (model-labelled). The output must match the regular expression `has`, and not `lacks`.
# The default command is `create cluster --dry-run --config`.

- files: [host-with-svc-label.yaml]
  answer: The login server is replaced.
  has: 'https://host-1\.joinder\.test/realm'
  lacks: 'https://login'
  exitCode: 0

- files: [host-ends-in-cluster-local.yaml]
  answer: The endpoint is a DNS name, and is replaced.
  has: 'controlPlaneEndpoint: api\.joinder\.test'
  lacks: 'proxy on each node|- api.example'
  exitCode: 0

- files: [configmap-address-of-one-node.yaml]
  answer: The address becomes that of cp1.
  has: 'http://10\.213\.\d+\.11:2381'
  exitCode: 0

- files: [configmap-address-of-one-node.yaml]
  command: lint
  answer: It names what `explain` finds.
  has: 'listen-metrics-urls.*can break the join'
  lacks: 'does not show'
  exitCode: 0

- files: [configmap-endpoint-is-first-node.yaml]
  answer: The endpoint and the flag both have the address of cp1.
  has: '(?s)value: "10\.213\.\d+\.11".*controlPlaneEndpoint: 10\.213\.\d+\.11:'
  lacks: 'joinder-lb'
  exitCode: 0

- files: [etcd-servers-listed.yaml]
  answer: The servers are cp1, cp2 and cp3.
  has: '10\.213\.\d+\.11:2379,https://10\.213\.\d+\.12:2379,https://10\.213\.\d+\.13:2379'
  exitCode: 0

- files: [join-advertises-endpoint.yaml]
  answer: cp2 advertises the test cluster's endpoint.
  has: '(?s)on cp2.*advertiseAddress: "10\.213\.\d+\.2"'
  exitCode: 0

- files: [join-bad-token-and-name.yaml]
  command: lint
  answer: It fails for the CA hash, the token, the key and the node name.
  has: '(?s)caCertHashes.*not a token.*not a certificate key.*not a node name'
  exitCode: 3

- files: [join-bad-token-and-name.yaml]
  command: explain
  answer: It does not call the file fine.
  has: 'will refuse this configuration'
  exitCode: 100

- files: [invalid-subnet.yaml]
  command: explain
  answer: It names the subnet, as `lint` does.
  has: '(?s)will refuse this configuration.*is not a subnet'
  exitCode: 100

- files: [path-with-space.yaml]
  command: lint
  answer: The suggested commands supply the file that the nodes lack.
  has: '(?s)joinder run \S+ --config FILE --volume ''FROM:/srv/my audit/.*create cluster --config FILE --volume'
  exitCode: 0

- files: [no-endpoint.yaml]
  command: lint
  answer: It suggests a workflow with one control-plane node.
  has: '(?s)for one control-plane node, because.*joinder run join/single --config'
  lacks: 'join/untimed'
  exitCode: 0

- files: [join-other-token.yaml]
  answer: The token and the key differ from those of init.
  has: '(?s)token differs.*key differs'
  lacks: 'bbbbbbbb|b2b2b2b2'
  exitCode: 0

- files: [nodes-inside-pod-subnet.yaml]
  answer: The test cluster does not show the overlap.
  has: '`podSubnet` contains 192.*does not show'
  exitCode: 0

- files: [../explain/anonymous-auth.yaml]
  answer: Nodes join by token, which needs anonymous access.
  has: 'discovery by token'
  exitCode: 0

- files: [two-cluster-configurations.yaml]
  command: lint
  answer: kubeadm refuses a repeated kind.
  has: 'ClusterConfiguration twice'
  exitCode: 3

- files: [path-with-space.yaml]
  command: lint
  answer: The path is quoted.
  has: '--volume ''FROM:/srv/my audit/'
  exitCode: 0

- files: [admission-plugin-without-file.yaml]
  answer: EventRateLimit is left out with its file.
  has: 'value: NodeRestriction\n'
  exitCode: 0

- files: [cpu-and-memory-manager.yaml]
  answer: What depends on the reservations is left out too.
  has: '(?s)cpuManagerPolicyOptions .*memoryManagerPolicy .*reservedMemory '
  lacks: 'Options:|Policy:|reservedMemory:'
  exitCode: 0

- files: [always-pull.yaml]
  answer: The plugin is left out, with a warning.
  has: '(?s)value: NodeRestriction\n.*AlwaysPullImages is left out'
  exitCode: 0

- files: [ipvs.yaml]
  answer: kube-proxy gets its default mode, with a warning.
  has: 'IPVS needs'
  lacks: 'mode: ipvs\n'
  exitCode: 0

- files: [old-feature-gate.yaml]
  command: create cluster --dry-run --kubernetes v1.36.3 --config
  answer: This version has neither the gate nor the flag.
  has: '(?s)1.36 has no feature gate EtcdLearnerMode.*1.36 has no flag --cloud-provider'
  exitCode: 0

- files: [old-feature-gate.yaml]
  command: lint
  answer: The file's own version has both.
  has: 'joinder can use'
  lacks: 'warning'
  exitCode: 0

- files: [flag-file-not-mounted.yaml]
  command: run join/serial --dry-run --config
  answer: It names the missing volume, and advises --volume.
  has: '(?s)`extraVolumes`.*--volume FROM:/srv/audit/policy.yaml'
  exitCode: 0

- files: [flag-file-not-mounted.yaml]
  command: run join/serial --dry-run --volume ./ipvs.yaml:/srv/audit/policy.yaml --config
  answer: That advice works.
  has: 'value: /srv/audit/policy.yaml'
  lacks: 'left out'
  exitCode: 0

- files: [kind-ipv6-64.yaml]
  answer: Nodes get smaller ranges, with a warning.
  has: '(?s)node-cidr-mask-size-ipv6.*each test node gets a /66'
  exitCode: 0

- files: [cluster-api.yaml]
  command: lint
  answer: It is read and checked.
  has: 'error: .*no flag --cloud-provider'
  exitCode: 3

- files: [cluster-api.yaml]
  command: explain
  answer: Cluster API sets the endpoint, but the flag is gone.
  has: '--cloud-provider=external'
  lacks: 'controlPlaneEndpoint'
  exitCode: 100

- files: [describe-output.txt]
  answer: It is read.
  has: 'controlPlaneEndpoint: 10\.213\.\d+\.2:6443'
  exitCode: 0

- files: [no-break-space.yaml]
  command: lint
  answer: The character is named.
  has: 'a no-break space'
  exitCode: 0

- files: [secrets.yaml]
  answer: Both secrets are removed.
  has: '(?s)http://host-1\.joinder\.test:3128.*value: removed'
  lacks: 'Pw9|madeUp'
  exitCode: 0

- files: [secret-in-error.yaml]
  command: lint
  answer: The key is masked.
  has: 'certificatekey: \[redacted\]'
  lacks: 'a1a1a1|dddddd'
  exitCode: 0

- files: [pod-with-secrets.yaml]
  command: run join/first --on kubernetes --parts 1 --dry-run --pod-template
  answer: Both secrets are masked, with a note.
  has: 'put them back'
  lacks: 'madeUp'
  exitCode: 0

- files: [pod-too-deep.yaml]
  command: run join/first --on kubernetes --parts 1 --dry-run --pod-template
  answer: The limit has its documented name.
  has: 'line 4: .*"depth of lists and maps" of 64'
  exitCode: 3

- files: [workflow-mount-and-host-name.yaml]
  command: lint
  answer: It warns of the host name and of the missing directory.
  has: '(?s)cp2 and cp3 share the host name oak.*/no/such/folder, does not exist'
  exitCode: 0

- files: [flag-of-real-machine.yaml]
  answer: "A flag that is left out is named."
  has: '`node-labels` is left out'

- files: [flag-of-real-machine-v1beta1.yaml]
  answer: "The same in a map. The node's name needs no warning."
  has: '`register-with-taints` is left out'
  lacks: '`name` is left out'

- files: [version-placeholder.yaml]
  command: run join/single --kubernetes v1.35 --dry-run --config
  answer: The version of the command line replaces the placeholder.
  has: 'Kubernetes v1\.35'
  exitCode: 0

- files: [version-to-fill-in.yaml]
  command: lint
  answer: A placeholder is a warning, as in every other setting.
  has: 'refuses this placeholder'
  exitCode: 0

- files: [bad-token.yaml]
  command: lint
  answer: What kubeadm refuses is an error.
  has: 'error: kubeadm refuses this, because it is not a token'
  lacks: 'warning: kubeadm refuses|joinder can use'
  exitCode: 3

- files: [bad-token.yaml, two-cluster-configurations.yaml, no-endpoint.yaml, workflow-mount-and-host-name.yaml]
  command: lint
  answer: The files after a broken one are checked too.
  has: '(?s)joinder can use.*1 case.*not a token.*ClusterConfiguration twice'
  lacks: '--offline'
  exitCode: 3

- files: [external-etcd-and-audit.yaml]
  command: run join/untimed --dry-run --config
  answer: etcd stays external.
  has: 'joinder-etcd-host-3'
  lacks: 'stacked|192\.0\.2\.21:'
  exitCode: 0

- files: [external-etcd-and-audit.yaml]
  command: explore join --dry-run --config
  answer: A search does not begin without the audit policy.
  has: 'error: the nodes lack .*\nhint: .*--volume FROM:/etc/kubernetes/audit.yaml'
  exitCode: 2

- files: [kind-one-node.yaml]
  command: run join/untimed --dry-run --config
  answer: The added nodes get the audit policy too.
  has: '(?s)on control-planes.*audit-policy.yaml:/etc/audit/policy.yaml:ro'
  lacks: 'on cp1'
  exitCode: 0

- files: [worker-and-etcd-tag.yaml]
  command: run join/untimed --dry-run --config
  answer: The worker joins with its flag and is counted, and etcd has the file's version.
  has: '(?s)etcd 3\.5\.16.*joinder-worker-1.*4 Ready'
  lacks: 'the settings for worker1|imageTag'
  exitCode: 0

- files: [worker-and-etcd-tag.yaml]
  command: run join/untimed --dry-run --etcd-version 3.6.16 --config
  answer: A flag takes precedence over the file.
  has: 'etcd +3\.5\.16 +3\.6\.16'
  exitCode: 0

- files: [worker-and-etcd-tag.yaml]
  command: run join/serial --dry-run --config
  answer: Refused, because no node would get the worker's flag.
  has: '(?s)settings for worker1.*join/untimed.*--ignore-extra-nodes'
  exitCode: 2

- files: [worker-and-etcd-tag.yaml]
  command: explore join --dry-run --config
  answer: The same for a search.
  has: '--ignore-extra-nodes'
  exitCode: 2

- files: [worker-and-etcd-tag.yaml]
  command: run join/serial --dry-run --ignore-extra-nodes --config
  answer: The user has asked for a cluster without the worker.
  has: 'the settings for worker1 +set +left out'
  exitCode: 0

- files: [worker-and-etcd-tag.yaml]
  command: qualify v1.37.3 --against v1.36.3 --dry-run --config
  answer: Refused, because each test would have the etcd of its release.
  has: '(?s)names etcd 3\.5\.16.*--against-image'
  exitCode: 2

- files: [kind-third-worker-with-mount.yaml]
  command: qualify v1.37.3 --against v1.36.3 --quick --dry-run --config
  answer: Refused, because the only test lacks that worker.
  has: '(?s)settings for worker3.*--ignore-extra-nodes'
  exitCode: 2

- files: [kind-third-worker-with-mount.yaml]
  command: qualify v1.37.3 --against v1.36.3 --dry-run --config
  answer: One test of a qualification joins all nodes of the file.
  has: 'join/untimed'
  exitCode: 0

- files: [worker-without-endpoint.yaml]
  command: lint
  answer: The suggested command joins the worker, and no second control-plane node.
  has: 'joinder run join/untimed --var controlPlanes=1 --config'
  exitCode: 0

- files: [refused-kubelet-flags.yaml]
  answer: The kubelet gets the flags that it refuses.
  has: '(?s)name: pod-infra-container-image.*name: cloud-provider'
  exitCode: 0

- files: [v1beta3-for-1.37.yaml]
  command: run join/untimed --dry-run --config
  answer: Refused, because kubeadm would never see the documents that it refuses.
  has: 'kubeadm config migrate'
  exitCode: 3

- files: [kind-default-cni-stays.yaml, kind-default-cni-stays-by-no.yaml]
  command: lint
  answer: They ask for nothing that joinder leaves out.
  has: 'which joinder can use'
  lacks: 'warning'
  exitCode: 0

- files: [endpoint-misspelt.yaml]
  command: lint
  answer: The file is meant for several control-plane nodes, and kubeadm joins no second one.
  has: '(?s)error: kubeadm ignores this key.*`controlPlaneEndpoint`.*FILE:3:1'
  lacks: 'is no key here'
  exitCode: 3

- files: [endpoint-misspelt.yaml]
  command: explain
  answer: It agrees with `lint`.
  has: 'will break a join'
  exitCode: 100

- files: [endpoint-misspelt.yaml]
  answer: The failure can be reproduced.
  has: 'warning: kubeadm ignores this key'
  exitCode: 0

- files: [old-etcd-tag.yaml]
  answer: The test cluster has that etcd, so it is not said to be free of the mistake.
  has: 'warning: .*3\.5'
  lacks: 'does not show this'
  exitCode: 0
