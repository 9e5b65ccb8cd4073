version: 1
name: dialects
duration: 1m
cluster: {nodes: [{name: worker, count: 1}]}
workload:
- manifest:
    apiVersion: v1
    kind: Pod
    metadata: {name: no}
    spec: {terminationGracePeriodSeconds: 010, containers: [{name: c, image: web}]}
- file: merged.yaml
