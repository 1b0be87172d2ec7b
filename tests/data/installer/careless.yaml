version: 2
summary: An installer's local tools stay on the test cluster, and each failure that it ignores fails its task
cluster: {controlPlanes: 1, workers: 1}
load: {off: true}
invariants: {off: [cause, truthful]}
tasks:
- {name: local kubectl, install: {cmd: tests/data/installer/careless.sh, args: [init]}}
- {name: foreign hosts, ignoreError: true, install: {cmd: tests/data/installer/foreign-hosts.sh}}
- {name: failed upgrade, ignoreError: true, install: {cmd: tests/data/installer/careless.sh, args: [upgrade, apply, no-version]}}
- {name: failed join, ignoreError: true, install: {cmd: tests/data/installer/careless.sh, args: [join, --config, /missing]}}
- {name: skipped node, install: {cmd: "true"}}
