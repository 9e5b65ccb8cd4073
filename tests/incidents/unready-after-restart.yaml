# Pods refuse requests before their probes notice the fault.
# summary failed because of failing readiness probes of web, from 121 s
# silence pods got requests before they served
version: 1
name: unready-after-restart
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
      replicas: 2
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec:
      selector: {app: web}
      ports:
      - {port: 80}
traffic:
- {service: web, rate: 3/s, start: 30s}
faults:
- at: 2m
  for: 60s
  unready: {workload: web, count: 2}
steps:
- at: 60s
  restart: {workload: web}
