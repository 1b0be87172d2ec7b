title: The Job with which kubeadm checks the cluster's health has not completed
about: No node can run its pod, the `pause` image cannot be pulled, or an admission webhook refuses it.
frequency: common
signs:
- kubeadm: ["[ERROR CreateJob]"]
repair:
- see why in `kubectl -n kube-system get events | grep upgrade-health-check`, and correct that. If the pod was only slow, add `--ignore-preflight-errors=CreateJob`
then: join
