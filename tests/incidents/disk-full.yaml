# The disk of a node fills up.
# summary evicted from worker-2: low on ephemeral-storage
# explain deployment/api: The node was low on resource: ephemeral-storage
version: 1
name: disk-full
duration: 6m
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
    metadata: {name: api}
    spec:
      replicas: 3
      selector:
        matchLabels: {app: api}
      template:
        metadata:
          labels: {app: api}
        spec:
          containers:
          - {name: main, image: 'app:1'}
behaviours:
  api:
    storage: {constant: 50Mi}
faults:
- at: 2m
  diskFull:
    nodes: [worker-2]
