# Each node has a pod of each workload. The drained pod of web preempts one of batch, so 7 of 9 pods are left.
version: 1
name: crowded
duration: 4m
cluster: { nodes: [{ name: worker, count: 3, capacity: { cpu: 10, memory: 8Gi } }] }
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
            priorityClassName: system-cluster-critical
            volumes: [{ name: cache, emptyDir: {} }]
            initContainers:
              - { name: migrate, image: busybox, command: [sleep, "3"] }
              - name: proxy
                image: proxy:1
                restartPolicy: Always
                startupProbe: { exec: { command: [check] }, periodSeconds: 2 }
            containers:
              - name: web
                image: web:1
                resources: { requests: { cpu: 4 } }
                readinessProbe: { grpc: { port: 9000 }, periodSeconds: 2 }
                livenessProbe: { httpGet: { port: 443, scheme: HTTPS } }
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: batch }
      spec:
        replicas: 3
        selector: { matchLabels: { app: batch } }
        template:
          metadata: { labels: { app: batch } }
          spec: { containers: [{ name: batch, image: "batch:1", resources: { limits: { cpu: 3 } }, ports: [{ containerPort: 80, hostPort: 80 }] }] }
  - manifest:
      apiVersion: apps/v1
      kind: DaemonSet
      metadata: { name: agent }
      spec:
        selector: { matchLabels: { app: agent } }
        template:
          metadata: { labels: { app: agent } }
          spec: { hostNetwork: true, containers: [{ name: agent, image: "agent:1" }] }
steps: [{ at: 1m, drain: { node: worker-3, ignoreDaemonsets: true, deleteEmptydirData: true } }]
