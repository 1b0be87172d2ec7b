version: 2
tasks:
- name: e2e
  cmd: ./hack/e2e.sh
  expect:
    members: {voters: 3}
    nodes: {ready: 3}
    time: {step: {max: 1m}}
    writeGap: {max: 1s}
