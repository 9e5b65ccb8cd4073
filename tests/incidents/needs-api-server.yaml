# The Service of the API servers exists without a manifest.
# summary no harm found
version: 1
name: needs-api-server
duration: 1m
initial: running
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
