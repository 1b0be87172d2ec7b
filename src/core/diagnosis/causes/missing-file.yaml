title: A file that the API server's flags or volumes name is missing on the node
about: Such as an audit policy or an encryption configuration. `--upload-certs` does not copy them.
frequency: common
endsIn: [api-server-not-ready, upgraded-pod-down]
ruledOutBy: [worker]
hints: [static Pod hash for component kube-apiserver, kube-apiserver check failed … connection refused]
stops: api-server
signs:
- apiServer:
  - "<audit policy|encryption provider|admission control configuration|authentication configuration|authorization configuration|invalid authentication config> … <open|read> {path}: <no such file or directory|is a directory>"
  says: The API server on {node} does not find {path}
- kubelet: ["kube-apiserver … hostPath type check failed: {path} is not a", "hostPath type check failed: {path} is not a … kube-apiserver"]
  says: The API server on {node} cannot start, because {path} is missing
repair:
- copy {path} from a working control-plane node to {node}, after the reset if it is below `/etc/kubernetes`; if it is there, mount it with `apiServer.extraVolumes`
then: clean-up
reproduce: {run: mistakes/missing-file}
