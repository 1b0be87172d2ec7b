# yaml-language-server: $schema=../../schema/workflow.v2.json
# fails: staleReads: registers
# Breaks `staleReads` on purpose: registers that all writers share get back a value that they held before, as a member would show it
# that serves what it has long been told to overwrite. What must fail: task "put an old value back", by `staleReads`, which names a
# read of it. Exit code 100.
version: 2
summary: Registers show what was overwritten before
load: {rate: 5}
cluster:
  controlPlanes: 1
tasks:
- name: init
  timeout: 5m
  init: {}
- name: read for a while
  wait: {time: 10s}
  expect:
    staleReads: {max: 0, over: run}
- name: put an old value back
  timeout: 3m
  # this excuses the invariant `fresh-reads`, and not the expectation
  breaks: {nodes: cp1, harm: [stale-reads]}
  exec:
    nodes: first
    script: |
      key=$(etcdctl get --prefix joinder/ --keys-only | grep /register/0)
      old=$(etcdctl get "$key" --print-value-only)
      # each register is written every four seconds
      sleep 5
      for _ in $(seq 20); do etcdctl put "$key" "$old"; sleep 0.5; done
  expect:
    staleReads: {max: 0}
- name: delete
  force: true
  delete: {}
