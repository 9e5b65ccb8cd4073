# A template names its node. Only two of the three pods fit.
# summary the template's nodeName is worker-2, whose kubelet has refused
# summary BLOCKED
# explain deployment/pinned: (OutOfmemory)
version: 1
name: template-node-name
duration: 40s
cluster:
  nodes:
  - name: worker
    count: 3
    capacity: {cpu: 4, memory: 16Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
workloadAt: 30s
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: pinned}
    spec:
      replicas: 3
      selector:
        matchLabels: {app: pinned}
      template:
        metadata:
          labels: {app: pinned}
        spec:
          containers:
          - name: main
            image: app:1
            resources:
              requests: {memory: 6Gi}
          nodeName: worker-2
