# Pods with a high priority wait, because their class forbids preemption.
# explain deployment/urgent: 2 nodes lack CPU, and its preemptionPolicy is Never
version: 1
name: never-preempts
duration: 2m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: scheduling.k8s.io/v1
      kind: PriorityClass
      metadata: { name: high }
      value: 1000
      preemptionPolicy: Never
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 2
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1", resources: { requests: { cpu: 3 } } }]
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: urgent }
      spec:
        replicas: 0
        selector: { matchLabels: { app: urgent } }
        template:
          metadata: { labels: { app: urgent } }
          spec:
            containers: [{ name: main, image: "urgent:1", resources: { requests: { cpu: 3 } } }]
            priorityClassName: high
steps:
  - { at: 1m, scale: { workload: urgent, replicas: 1 } }
