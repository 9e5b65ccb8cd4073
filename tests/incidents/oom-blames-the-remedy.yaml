# Load takes a pod over its memory limit. A higher limit ends the outage.
# summary failed because container main is OOMKilled at its limit of 64Mi
# explain svc/names: because container main is OOMKilled
# silence no fault or step behind
# silence because of the step
version: 1
name: oom-blames-the-remedy
duration: 7m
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
    metadata: {name: names}
    spec:
      replicas: 1
      selector:
        matchLabels: {app: names}
      template:
        metadata:
          labels: {app: names}
        spec:
          containers:
          - name: main
            image: app:1
            resources:
              limits: {memory: 64Mi}
- manifest:
    apiVersion: v1
    kind: Service
    metadata: {name: names}
    spec:
      selector: {app: names}
      ports:
      - {port: 80}
behaviours:
  names:
    memory:
      perRequest: {idle: 20Mi, each: 2Mi}
traffic:
- {service: names, rate: 40/s, start: 1m}
steps:
- at: 5m
  apply:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: names}
      spec:
        replicas: 1
        selector:
          matchLabels: {app: names}
        template:
          metadata:
            labels: {app: names}
          spec:
            containers:
            - name: main
              image: app:1
              resources:
                limits: {memory: 1Gi}
