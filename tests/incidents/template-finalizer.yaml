# Pods get a finalizer from their template. Nobody removes it.
# summary waits for the finalizer
# explain deployment/ci: it has the finalizer
# explain node/worker-1: it has the finalizer
version: 1
name: template-finalizer
duration: 5m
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
    metadata: {name: ci}
    spec:
      replicas: 1
      selector:
        matchLabels: {app: ci}
      template:
        metadata:
          labels: {app: ci}
          finalizers: [example.com/hold]
        spec:
          containers:
          - {name: main, image: 'app:1'}
          affinity:
            nodeAffinity:
              preferredDuringSchedulingIgnoredDuringExecution:
              - weight: 100
                preference:
                  matchExpressions:
                  - key: kubernetes.io/hostname
                    operator: In
                    values: [worker-1]
steps:
- {at: 2m, drain: worker-1}
