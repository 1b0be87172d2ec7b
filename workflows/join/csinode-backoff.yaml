# yaml-language-server: $schema=../../schema/workflow.v2.json
# A kubelet is not Ready without its CSINode, which needs the Node. If the Node is more than about 3 s late, the kubelet pauses for 15 s before
# it tries again (docs/findings/kubelet-csinode-backoff.md). That happens by chance when control planes join. Here it happens each time,
# because a policy refuses new Nodes until the kubelet has had its certificate for 5 s.
version: 2
summary: A node that registers a few seconds late stays NotReady for up to 15 s more
vars: {kubernetes: v1.36}
cluster:
  kubernetes: "{{ .vars.kubernetes }}"
  controlPlanes: 2
load: {off: true}
knownBad:
# the kubelet has the version of kubeadm
- kubeadm: {"1.36": ">=1.36.0", "1.37": ">=1.37.0"}
  issue: docs/findings/kubelet-csinode-backoff.md
  fails: {step: join, error: "time span csinode-backoff"}
  # so that a kubelet with a fix passes: --kubelet PATH
  strict: false
tasks:
- name: init
  init: {}
- name: refuse new Nodes
  exec:
    nodes: first
    script: |
      kubectl apply --filename - <<END
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingAdmissionPolicy
      metadata: {name: no-new-nodes}
      spec:
        matchConstraints:
          resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [nodes]}]
        validations: [{expression: "false"}]
      ---
      apiVersion: admissionregistration.k8s.io/v1
      kind: ValidatingAdmissionPolicyBinding
      metadata: {name: no-new-nodes}
      spec: {policyName: no-new-nodes, validationActions: [Deny]}
      END
- name: join
  timeout: 5m
  group:
    tasks:
    - name: kubeadm join
      join: {nodes: secondaries}
    - name: admit the Node 5 s late
      exec:
        nodes: secondaries
        script: |
          until [ -e /var/lib/kubelet/pki/kubelet-client-current.pem ]; do sleep 0.2; done
          sleep 5
          kubectl delete validatingadmissionpolicybinding no-new-nodes
  expect:
    time: {span: {csinode-backoff: {max: 3s}}}
- name: delete
  force: true
  delete: {}
