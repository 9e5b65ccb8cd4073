# Two pods answer 20 requests per second and get 30.
# summary its pods were overloaded between 6
# explain svc/shop: requests refused by full queues
version: 1
name: full-queues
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
            containers: [{ name: main, image: "shop:1" }]
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: shop }
      spec: { selector: { app: shop }, ports: [{ port: 80 }] }
behaviours:
  shop: { serviceTime: { constant: 100ms }, serving: { concurrency: 1, queue: 2 } }
traffic:
  - { service: shop, rate: 30/s, start: 60s }
