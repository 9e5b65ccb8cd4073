# Three nodes, with one pod of web on each.
version: 1
name: small
duration: 2m
initial: running
cluster:
  nodes:
    - { name: worker, count: 3, zones: [a, b, c], labels: { pool: general }, capacity: { cpu: 2, memory: 4Gi } }
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        replicas: 3
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec:
            containers:
              - name: web
                image: web:1
                resources: { requests: { cpu: 500m } }
                lifecycle: { preStop: { exec: { command: [/bin/sh, -c, sleep 3] } } }
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: web }
      spec: { selector: { app: web }, ports: [{ port: 80 }] }
  - manifest:
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: { name: web }
      spec: { minAvailable: 2, selector: { matchLabels: { app: web } } }
