# A healthy cluster with many CRDs, as Crossplane's providers install them.
version: 2
cluster: {controlPlanes: 3, fast: true}
tasks:
- {name: init, init: {}}
- name: join
  join: {nodes: secondaries, order: parallel}
  expect: {nodes: {ready: 3, within: 2m}}
- name: crds
  exec:
    nodes: cp1
    script: |
      for i in {1..700}; do
        cat <<END
      ---
      apiVersion: apiextensions.k8s.io/v1
      kind: CustomResourceDefinition
      metadata: {name: thing${i}s.g$((i / 5)).example.com}
      spec:
        group: g$((i / 5)).example.com
        scope: Namespaced
        names: {plural: thing${i}s, kind: Thing$i}
        versions:
        - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
      END
      done | kubectl create --validate=false -f - | wc -l
    output: {contains: ["700"]}
- {name: settle, wait: {time: 30s}}
