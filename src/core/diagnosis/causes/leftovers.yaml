title: The node already has files of kubeadm, as an earlier init or join leaves them
about: If that attempt failed, its error is the one to look up.
frequency: common
explains: [etcd-already-runs, port-in-use, etcd-data-folder-not-empty]
signs:
- kubeadm:
  - "[ERROR FileAvailable--etc-kubernetes … ]: {path} already exists"
  - "[ERROR DirAvailable--etc-kubernetes-manifests]"
  - '[ERROR FileAvailable-\etc\kubernetes'
- kubeadm: ["[ERROR Port-{port}]"]
  fact: old-kubeadm-files
- kubeadm: ["error uploading crisocket: Unauthorized"]
  says: The kubelet uses credentials that the cluster refuses, which an earlier init or join has left
repair:
- if the node works, leave it as it is. If an earlier attempt has failed on it, correct the cause of that failure, and then clean up the node
removes: old-kubeadm-files
then: clean-up
reproduce: {run: mistakes/leftovers}
