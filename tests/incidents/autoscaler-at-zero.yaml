# An autoscaler leaves a workload without replicas alone.
# summary cannot act: its target is scaled to 0 replicas
version: 1
name: autoscaler-at-zero
duration: 2m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 0
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers: [{ name: main, image: "shop:1", resources: { requests: { cpu: 1 } } }]
  - manifest:
      apiVersion: autoscaling/v2
      kind: HorizontalPodAutoscaler
      metadata: { name: shop }
      spec: { scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: shop }, maxReplicas: 5 }
