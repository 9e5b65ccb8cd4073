# The calls of pods to the API fail while its servers are away.
# summary it needs kubernetes.default.svc.cluster.local, which does not accept connections
version: 1
name: needs-stopped-api-server
duration: 2m
initial: running
faults: [{at: 20s, for: 30s, kill: [apiserver-1, apiserver-2]}]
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
