# A start uses a whole core for 10 s. The limit is 100m.
# summary the CPU limit of 100m throttles the start-up
# explain deployment/api: What helps: raise the CPU limit
version: 1
name: start-under-cpu-limit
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
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: api}
    spec:
      replicas: 1
      selector:
        matchLabels: {app: api}
      template:
        metadata:
          labels: {app: api}
        spec:
          containers:
          - name: main
            image: app:1
            resources:
              limits: {cpu: 100m}
            livenessProbe:
              httpGet: {path: /, port: 80}
              periodSeconds: 10
              timeoutSeconds: 1
              failureThreshold: 3
behaviours:
  api:
    readyAfter: {constant: 10s}
    cpu:
      curve:
      - {at: 0s, value: '1'}
      - {at: 10s, value: '1'}
      - {at: 11s, value: 5m}
