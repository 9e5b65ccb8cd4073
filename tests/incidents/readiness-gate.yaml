# Nobody sets the condition of a readiness gate.
# summary nothing sets the readiness gate example.com/in-balancer
# explain deployment/api: nothing sets the readiness gate
version: 1
name: readiness-gate
duration: 3m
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
      replicas: 2
      selector:
        matchLabels: {app: api}
      template:
        metadata:
          labels: {app: api}
        spec:
          containers:
          - {name: main, image: 'app:1'}
          readinessGates:
          - {conditionType: example.com/in-balancer}
