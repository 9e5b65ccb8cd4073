# The pod is pinned to its node, so its successor starts there at once. kubectl does not evict that one.
# summary step ended: drain worker-1, after 1.0 s
# silence did not end
# silence periods
version: 1
name: drained-pod-comes-back
duration: 3m
initial: running
cluster:
  nodes: [{name: worker, count: 2}]
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          nodeName: worker-1
          containers: [{name: main, image: "web:1"}]
steps: [{at: 1m, drain: worker-1}]
