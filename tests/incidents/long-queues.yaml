# Requests time out in queues that are never full, and their retries add to the load.
# summary attempts timed out waiting for a busy pod; retries multiplied the load by 2.
# explain svc/shop: Its pods were overloaded between 6
version: 1
name: long-queues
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
  shop: { serviceTime: { constant: 100ms }, serving: { concurrency: 1 } }
traffic:
  - { service: shop, rate: 30/s, start: 60s, timeout: 1s, retries: { attempts: 3, backoff: 100ms } }
