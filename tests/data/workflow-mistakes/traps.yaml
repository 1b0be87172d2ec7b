version: 2
matrix: {order: [serial, parallel]}
cluster: {controlPlanes: 2, workers: 1}
tasks:
- {name: init, init: {}}
- name: join
  join: {nodes: workers}
  faults:
  - {on: {phase: etcd-join}, do: {kill: {what: kubeadm, nodes: workers}}}
  expect:
    members: {voters: 3}
    nodes: {ready: 4}
- {name: apply, cmd: kubectl, args: [apply, -f, app.yaml]}
- {name: chart, cmd: sh, args: [-c, "cd charts && helm install app ."]}
- {name: only once, cmd: sh, args: [-c, "KUBECONFIG=k kubectl get pods; kubectl delete ns x"]}
- {name: nested, cmd: sh, args: [-c, 'echo KUBECONFIG=k "$(kubectl delete ns x)"']}
