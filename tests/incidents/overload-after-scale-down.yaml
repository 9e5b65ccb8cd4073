# One pod is too few. A preStop sleep would save hardly any request.
# summary failed because of the step "scale Deployment default/web to 1"
# silence has no preStop
version: 1
name: overload-after-scale-down
duration: 4m
cluster:
  nodes:
  - name: worker
    count: 2
    capacity: {cpu: 4, memory: 8Gi}
  controlPlane: {etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1}
workloadAt: 10s
workload:
- manifest:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      selector:
        matchLabels: {app: web}
      template:
        metadata:
          labels: {app: web}
        spec:
          containers:
          - name: main
            image: web:1
            readinessProbe:
              httpGet: {port: 80}
      replicas: 6
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec:
      selector: {app: web}
      ports:
      - {port: 80}
behaviours:
  web:
    readyAfter: 20s
    serviceTime: 200ms
    serving: {concurrency: 1, queue: 2}
traffic:
- {service: web, rate: 8/s, start: 70s}
steps:
- at: 2m
  scale: {workload: web, replicas: 1}
