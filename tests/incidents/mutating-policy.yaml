# A policy gives each pod a selector.
# summary HARM: default/web got no ready pod
# summary didn't match Pod's node affinity/selector
version: 1
name: mutating-policy
duration: 1m
cluster:
  nodes: [{name: worker, count: 2}]
workload:
- manifest:
    apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingAdmissionPolicy
    metadata: {name: pin}
    spec:
      matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
      reinvocationPolicy: Never
      mutations:
      - patchType: JSONPatch
        jsonPatch: {expression: '[JSONPatch{op: "add", path: "/spec/nodeSelector", value: {"pool": "none"}}]'}
- manifest:
    apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingAdmissionPolicyBinding
    metadata: {name: pin}
    spec: {policyName: pin}
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers: [{name: main, image: "web:1", resources: {requests: {cpu: 100m}}}]
