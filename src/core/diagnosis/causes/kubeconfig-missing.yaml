title: kubectl has no kubeconfig, so its error says nothing about the cluster
about: Without one it tries localhost:8080. `sudo` does not pass `KUBECONFIG` on, and a worker has no admin.conf.
frequency: occasional
signs:
- with: ["The connection to the server localhost:8080 was refused"]
  lastResort: true
repair:
- |
  as root on a control-plane node:
  export KUBECONFIG=/etc/kubernetes/admin.conf
then: nothing
