# For measurements: 200 nodes, and 200 workloads with ten pods, a Service and a budget each.
version: 1
name: large
duration: 1m
initial: running
cluster:
  nodes:
    - { name: worker, count: 200, zones: [a, b, c], capacity: { cpu: 8, memory: 32Gi } }
workload:
  - copies: 200
    manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: "web-{copy}" }
      spec:
        replicas: 10
        selector: { matchLabels: { app: "web-{copy}" } }
        template:
          metadata: { labels: { app: "web-{copy}" } }
          spec:
            containers:
              - { name: web, image: web:1, resources: { requests: { cpu: 400m } }, readinessProbe: { tcpSocket: { port: 80 } } }
  - copies: 200
    manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: "web-{copy}" }
      spec: { selector: { app: "web-{copy}" }, ports: [{ port: 80 }] }
  - copies: 200
    manifest:
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: { name: "web-{copy}" }
      spec: { maxUnavailable: 1, selector: { matchLabels: { app: "web-{copy}" } } }
