# Pods name a PriorityClass that does not exist.
# explain sts/kv: What helps: create the PriorityClass high
version: 1
name: unknown-priority-class
duration: 1m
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
    kind: StatefulSet
    metadata: {name: kv}
    spec:
      replicas: 2
      serviceName: kv
      selector:
        matchLabels: {app: kv}
      template:
        metadata:
          labels: {app: kv}
        spec:
          containers:
          - {name: main, image: 'app:1'}
          priorityClassName: high
