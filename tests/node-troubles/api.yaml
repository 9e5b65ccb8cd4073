version: 1
name: api
description: One pod on one node. The tests add its troubles as settings.
duration: 3m
cluster:
  nodes: [{ name: worker, count: 1, capacity: { cpu: 2, memory: 16Gi } }]
  controlPlane: { etcd: 1, apiServers: 1, controllerManagers: 1, schedulers: 1 }
workloadAt: 30s
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: api }
      spec:
        replicas: 1
        selector: { matchLabels: { app: api } }
        template:
          metadata: { labels: { app: api } }
          spec:
            containers: [{ name: main, image: "app:1" }]
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: api }
      spec: { selector: { app: api }, ports: [{ port: 80 }] }
