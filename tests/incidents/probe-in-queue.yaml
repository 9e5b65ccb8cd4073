# An overloaded pod has a liveness probe.
# summary failed because the liveness probe of main times out in the queue
# explain deployment/api: the probe timed out in the queue
version: 1
name: probe-in-queue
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
            livenessProbe:
              httpGet: {path: /, port: 80}
              periodSeconds: 10
              timeoutSeconds: 1
              failureThreshold: 3
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: api}
    spec:
      selector: {app: api}
      ports:
      - {port: 80}
behaviours:
  api:
    serviceTime: {constant: 200ms}
    serving: {concurrency: 1, queue: 500}
traffic:
- {service: api, rate: 10/s, start: 1m}
