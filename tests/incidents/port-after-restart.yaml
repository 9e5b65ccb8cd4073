# A wrong targetPort, a minute after a harmless restart.
# summary failed because of the step "patch Service default/web"
# silence has no preStop
version: 1
name: port-after-restart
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
            ports:
            - {containerPort: 80, name: http}
      replicas: 2
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: web}
    spec:
      selector: {app: web}
      ports:
      - {port: 80, targetPort: http}
traffic:
- {service: web, rate: 3/s, start: 30s}
steps:
- at: 60s
  restart: {workload: web}
- at: 120s
  patch:
    kind: Service
    name: web
    fields:
      spec:
        ports:
        - {port: 80, targetPort: htp}
