version: 1
name: failing-commands
description: One command names no program, and another one calls a Service without pods.
duration: 3m
cluster: { nodes: [{ name: worker, count: 1 }] }
workload:
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: db }
      spec: { selector: { app: db }, ports: [{ port: 80 }] }
  - manifest:
      apiVersion: batch/v1
      kind: Job
      metadata: { name: migrate }
      spec:
        backoffLimit: 1
        template:
          spec:
            restartPolicy: Never
            containers: [{ name: migrate, image: busybox, command: [wget, -q, "http://db"] }]
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: web }
      spec:
        selector: { matchLabels: { app: web } }
        template:
          metadata: { labels: { app: web } }
          spec: { containers: [{ name: web, image: busybox, command: [nosuch] }] }
