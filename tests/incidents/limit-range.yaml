# The default limit of a LimitRange is below the request of the pods.
# summary 2 pods not created: spec.containers[0].resources.requests: Invalid value
# explain deployment/shop: refuses new pods: spec.containers[0].resources.requests: Invalid value
version: 1
name: limit-range
duration: 2m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
  - manifest:
      apiVersion: v1
      kind: LimitRange
      metadata: { name: defaults }
      spec: { limits: [{ type: Container, default: { cpu: 200m } }] }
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
            containers: [{ name: main, image: "shop:1", resources: { requests: { cpu: 1 } } }]
