title: kubeadm refuses its arguments or its configuration file
about: Often the join command has lost a part when it was copied.
frequency: occasional
signs:
- kubeadm:
  - can not mix '--config' with arguments
  - accepts at most 1 arg(s)
  - "discovery: Invalid value"
  - "discovery.<bootstrapToken|tlsBootstrapToken|file> … : <Invalid|Required> value"
  - using token-based discovery without caCertHashes can be unsafe
  - your configuration file uses an old API spec
  - cannot unmarshal … into Go struct field
  - "unable to read config from … no such file or directory"
  - unable to read config from
  - no InitConfiguration or ClusterConfiguration kind was found
  - "error: <could not interpret GroupVersionKind|error converting YAML to JSON|flag needs an argument>"
  - the bootstrap token … was not of the form
  - "unknown flag: --experimental-<control-plane|upload-certs>"
  - "unknown flag: {flag} To see the stack trace"
  - "error: unknown <flag|shorthand flag|command>"
  - "invalid phase name: {phase}"
  - "<criSocket|podSubnet|serviceSubnet|dnsDomain|imageRepository|certSANs|controlPlaneEndpoint|apiserver-advertise-address|featureGates>: Invalid value"
  - unrecognized feature-gate key
  - no JoinConfiguration found in the supplied config
  - kind … is specified twice in YAML file
- fact: invalid-endpoint
repair:
- correct what the error names. `kubeadm token create --print-join-command` prints a whole join command, and `kubeadm config validate --config FILE` checks a file
then: join
reproduce: {run: mistakes/invalid-arguments}
