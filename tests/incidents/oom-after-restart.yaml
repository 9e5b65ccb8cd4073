# Load takes pods over their memory limit, long after a harmless restart.
# summary failed because container main is OOMKilled at its limit of 200Mi
version: 1
name: oom-after-restart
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
            resources:
              limits: {memory: 200Mi}
      replicas: 2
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
    memory:
      perRequest: {idle: 100Mi, each: 30Mi}
traffic:
- {service: web, rate: 2/s, start: 30s}
- {service: web, rate: 20/s, start: 150s}
steps:
- at: 100s
  restart: {workload: web}
