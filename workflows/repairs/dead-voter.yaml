# yaml-language-server: $schema=../../schema/workflow.v2.json
# `printed` takes each command from the output of `joinder explain`. Run this from the root of the repository.
version: 2
summary: The printed repair removes a voter whose machine is gone
cluster:
  endpoint: first-node
  controlPlanes: 3
tasks:
- {name: init, timeout: 4m, init: {}}
- {name: join, timeout: 5m, join: {}}
- {name: tools, copy: {from: scripts/support/in-nodes/bin, to: "control-planes:/usr/local/"}}
- name: its member stays while it responds
  exec:
    nodes: cp1
    script: |
      /kind/joinder explain member-down >/root/plan
      id=$(printed 'etcdctl member list' | grep -F '//{{ .cluster.cp3.address }}:' | cut -d, -f1)
      printed 'member remove' VOTER="$id"
    exitCode: 1
    output: {contains: [" responds"]}
  expect:
    members: {voters: 3, learners: 0}
- name: a machine is lost
  fault: {id: lost, do: {kill: {what: node, nodes: cp3}}}
- name: remove its member
  exec:
    nodes: cp1
    script: |
      timeout 15 /kind/joinder explain --live | tee /root/plan
      grep '^upgrade .*no quorum' /root/plan
      id=$(sed -n 's/^join .*voter \(.*\) is not healthy/\1/p' /root/plan)
      /kind/joinder explain member-down >/root/plan
      [ "$(printed 'endpoint health' 2>&1 | grep -c 'is healthy')" = 2 ]
      printed 'member remove' VOTER="$id"
      # until then, the scheduler may put a pod on the lost machine
      printed 'delete node' NAME={{ .cluster.cp3.name }}
  expect:
    members: {voters: 2, learners: 0}
    progress: {within: 30s}
    lostWrites: {max: 0}
