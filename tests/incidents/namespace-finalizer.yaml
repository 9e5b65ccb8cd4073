# A namespace is deleted. An object in it has a finalizer.
# summary ConfigMap team/kept has the finalizer example.com/hold
# explain namespace/team: ConfigMap team/kept has the finalizer example.com/hold
version: 1
name: namespace-finalizer
duration: 4m
cluster:
  nodes:
  - name: worker
    count: 3
    capacity: {cpu: 4, memory: 16Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
workloadAt: 30s
workload:
- manifest:
    apiVersion: v1
    kind: Namespace
    metadata: {name: team}
- manifest:
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: kept
      namespace: team
      finalizers: [example.com/hold]
steps:
- at: 1m
  delete: {kind: Namespace, name: team}
