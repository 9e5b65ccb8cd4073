# The init container has finished, and the readiness probe of the other one fails.
# summary 2 pods not Ready since
# summary Readiness probe failed
version: 1
name: unready-after-init
duration: 2m
cluster:
  nodes: [{ count: 2, capacity: { cpu: 4, memory: 8Gi } }]
workload:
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
            containers: [{ name: main, image: "shop:1", readinessProbe: { httpGet: { port: 80 } } }]
            initContainers: [{ name: migrate, image: "migrate:1" }]
behaviours:
  shop: { readyAfter: { constant: 1h }, containers: { migrate: { exitsAfter: { constant: 2s } } } }
