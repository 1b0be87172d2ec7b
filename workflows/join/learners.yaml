# yaml-language-server: $schema=../../schema/workflow.v2.json
# The README's example. Its bounds are generous, so that a busy machine passes it too.
version: 2
summary: Two learners join in parallel, and are promoted in time and within bounds of memory
cluster: {controlPlanes: 3}
tasks:
- name: init
  init: {}
- name: join
  join: {nodes: secondaries, order: parallel}
  expect:
    members: {voters: 3, learners: 0, within: 1m}
    promotion: {from: started, max: 1m}
    resources: {etcd: {rss: {max: 300MiB}}}
