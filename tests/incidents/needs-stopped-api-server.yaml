# The calls of pods don't meet the faults of the API servers, so the answer names that gap.
# summary their calls to kubernetes.default.svc.cluster.local succeed even during the fault
version: 1
name: needs-stopped-api-server
duration: 1m
initial: running
faults: [{at: 20s, for: 3s, kill: [apiserver-1, apiserver-2]}]
behaviours: {web: {needs: [{host: kubernetes.default.svc.cluster.local, exitsAfter: 10s}]}}
cluster:
  nodes: [{name: worker, count: 2}]
workload:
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
